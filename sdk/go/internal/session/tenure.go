package session

import (
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate.dev/sdk/go/internal/clock"
	"quorate.dev/sdk/go/internal/lease"
	pb "quorate.dev/sdk/go/quoratev1"
)

// Tenure is the session's part in one tenure. Its methods never wait for the servers: a report is
// queued, and sent until it is decided.
type Tenure struct {
	Key lease.Key

	session *Session
	token   atomic.Uint64
	leads   atomic.Bool
}

// Token returns the fencing token; 0 for a successor.
func (t *Tenure) Token() uint64 { return t.token.Load() }

// Left returns for how long the node may act under this tenure, or 0. It takes no lock.
func (t *Tenure) Left() time.Duration {
	// In this order, an extension that follows a revocation is never seen without it.
	until := time.Duration(t.session.validUntil.Load())
	if !t.leads.Load() {
		return 0
	}
	return max(until-clock.Now(), 0)
}

// Answer answers a poll of a group that is not a shard.
func (t *Tenure) Answer(position uint64) {
	t.report(&pb.Report{Kind: &pb.Report_Polled{Polled: position}}, nil)
}

// Ready reports that the node is prepared, or has caught up to this position.
func (t *Tenure) Ready(position uint64) {
	t.report(&pb.Report{Kind: &pb.Report_Ready{Ready: position}}, nil)
}

// Fail reports that the node cannot prepare.
func (t *Tenure) Fail() {
	t.report(&pb.Report{Kind: &pb.Report_Failed{Failed: &pb.Failed{}}}, nil)
}

// Decline refuses a handover.
func (t *Tenure) Decline() {
	t.report(&pb.Report{Kind: &pb.Report_Declined{Declined: &pb.Declined{}}}, nil)
}

// Release ends the belief in the tenure for good, and then reports that.
func (t *Tenure) Release(done Done) {
	s := t.session
	s.mu.Lock()
	s.core.Release(t.Key)
	t.leads.Store(false)
	s.mu.Unlock()
	t.report(&pb.Report{Kind: &pb.Report_Released{Released: &pb.Released{}}}, done)
}

func (t *Tenure) report(report *pb.Report, done Done) {
	report.Tenure = t.Key.ID()
	t.session.enqueue(reportRequest,
		item{group: t.Key.Group, report: report, size: proto.Size(report), done: done})
}

// Package session drives one session of a node: its stream, keep-alives, reconnects and requests.
// It keeps rules 1 and 8 to 13 of node.proto, and leaves the others to package lease.
//
// [Open] a session, range over [Session.Events] in one goroutine, and [Session.Close] it in the
// end. Check [Tenure.Left] before each action as a leader: events may be late, but that is not.
package session

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"quorate.dev/sdk/go/internal/clock"
	"quorate.dev/sdk/go/internal/lease"
	"quorate.dev/sdk/go/internal/rpc"
	pb "quorate.dev/sdk/go/quoratev1"
)

// ErrOver says that the session was closed, has expired or was revoked. Open another to go on.
var ErrOver = errors.New("the session is over")

// Events beside those of package lease.
const (
	// Extended says that the lease lasts longer.
	Extended lease.Kind = "extended"
	// ReplicaOrder has the order of one ReplicaDirective.
	ReplicaOrder lease.Kind = "replica_order"
	// ReplicaStanding has all orders of a Standing, and comes before its events about tenures. It
	// is empty until the servers have applied HostReplicas.
	ReplicaStanding lease.Kind = "replica_standing"
	// GroupDeleted has the group in its Key.
	GroupDeleted lease.Kind = "group_deleted"
)

// Event is an event of package lease other than NeedResync, or one of the kinds above.
type Event struct {
	lease.Event
	Tenure *Tenure // Set in events about a tenure, and the same in all about that tenure.
	Orders []*pb.ReplicaOrder
}

// Session is safe for concurrent use.
type Session struct {
	client  *rpc.Client
	options Options
	opened  *pb.Opened
	floor   uint64 // The highest token that the client had seen before this session.

	// ctx ends when the driver is to stop, and its cause says why.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	stopped chan struct{}

	// validUntil and each Tenure.leads repeat the core, for checks without a lock. What ends belief
	// is written before what extends it.
	validUntil atomic.Int64

	hasEvents, hasRequests, wantsKeepAlive signal

	mu       sync.Mutex
	core     *lease.Core
	tenures  map[lease.Key]*Tenure
	events   []Event
	expiry   *time.Timer
	requests requests
}

// signal wakes one goroutine, and never blocks the sender.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Key returns the session's key, for calls outside of its stream.
func (s *Session) Key() *pb.SessionKey { return s.opened.GetSession() }

// TTL returns the TTL that the servers have granted.
func (s *Session) TTL() time.Duration {
	return time.Duration(s.opened.GetTtlMs()) * time.Millisecond
}

// Left returns the time left of the lease, or 0. It takes no lock.
func (s *Session) Left() time.Duration {
	until := time.Duration(s.validUntil.Load())
	return max(until-clock.Now(), 0)
}

// Context ends with the session.
func (s *Session) Context() context.Context { return s.ctx }

// Err returns why the session has ended: [ErrOver], or an error that a new session cannot cure. It
// is [ErrOver] while the session is still closing.
func (s *Session) Err() error {
	if cause := context.Cause(s.ctx); cause != nil {
		return cause
	}
	return ErrOver
}

// Events yields all events in order, up to and including SessionLost. They queue without a limit,
// so a slow consumer does not hold up keep-alives.
func (s *Session) Events() iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for range s.hasEvents {
			s.mu.Lock()
			events := s.events
			s.events = nil
			s.mu.Unlock()
			for _, event := range events {
				if !yield(event) || event.Kind == lease.SessionLost {
					return
				}
			}
		}
	}
}

// Close ends all belief, sends the queued requests, and closes the session. It waits for the
// servers for [Session.Patience] at most; without them, the session expires.
func (s *Session) Close() {
	timer := time.AfterFunc(s.Patience(), func() { s.cancel(ErrOver) })
	defer timer.Stop()
	s.mu.Lock()
	s.core.Close()
	s.publish()
	s.requests.close()
	s.mu.Unlock()
	s.hasRequests.raise()
	<-s.stopped
}

// Patience returns how long it is worth waiting to tell the servers of a resignation. Once the
// lease is over, they elect another node anyway.
func (s *Session) Patience() time.Duration {
	return min(max(s.Left(), time.Second), 5*time.Second)
}

// receive passes a message to the core, and reports whether a directive is missing.
func (s *Session) receive(down *pb.NodeDown) (needsResync bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	accepted := s.core.Receive(down)
	switch message := down.Message.(type) {
	case *pb.NodeDown_KeptAlive:
		for _, group := range message.KeptAlive.GetDeletedGroups() {
			s.emit(Event{Kind: GroupDeleted, Key: lease.Key{Group: group}})
		}
	case *pb.NodeDown_Directive:
		s.mirror(lease.KeyOf(message.Directive.GetTenure()))
	case *pb.NodeDown_Standing:
		for key := range s.tenures {
			s.mirror(key)
		}
		if accepted {
			s.emit(Event{Kind: ReplicaStanding, Orders: message.Standing.GetReplicas()})
		}
	case *pb.NodeDown_ReplicaDirective:
		if accepted {
			order := message.ReplicaDirective.GetOrder()
			s.emit(Event{Kind: ReplicaOrder, Orders: []*pb.ReplicaOrder{order}})
		}
	}
	return s.publish()
}

// mirror copies the core's belief in a tenure to its handle.
func (s *Session) mirror(key lease.Key) {
	if tenure := s.tenures[key]; tenure != nil {
		tenure.leads.Store(s.core.Leads(key))
	}
}

// publish passes on the core's lease and events, and reports whether a directive is missing. The
// caller holds the lock, and has mirrored the tenures that it changed.
func (s *Session) publish() (needsResync bool) {
	now, until := clock.Now(), s.core.ValidUntil()
	if before := s.validUntil.Swap(int64(until)); int64(until) > before {
		s.emit(Event{Kind: Extended})
	}
	for _, event := range s.core.Poll(now) {
		switch event.Kind {
		case lease.NeedResync:
			needsResync = true
		case lease.SessionLost:
			s.emit(Event{Event: event})
		default:
			s.emit(Event{Event: event, Tenure: s.handle(event)})
		}
	}
	if now < until {
		s.expiry.Reset(until - now)
	}
	return needsResync
}

// onExpiry lets the core announce that the lease has run out.
func (s *Session) onExpiry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish()
}

func (s *Session) emit(event Event) {
	s.events = append(s.events, event)
	s.hasEvents.raise()
}

// handle returns the handle of an event's tenure, and forgets it if the tenure is over.
func (s *Session) handle(event lease.Event) *Tenure {
	tenure := s.tenures[event.Key]
	if tenure == nil {
		tenure = &Tenure{Key: event.Key, session: s}
		s.tenures[event.Key] = tenure
	}
	if event.Token != 0 {
		tenure.token.Store(event.Token)
	}
	s.mirror(event.Key)
	if !s.core.TakesPart(event.Key) {
		delete(s.tenures, event.Key)
	}
	return tenure
}

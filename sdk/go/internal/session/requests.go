package session

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate.dev/sdk/go/internal/rpc"
	pb "quorate.dev/sdk/go/quoratev1"
)

// Limits of one request, so that no keep-alive waits long behind it.
const (
	batchItemsMax = 1000
	batchBytesMax = 1 << 20
)

// Done receives the outcome of a request: nil, an [*rpc.Error], or [ErrOver]. It may be nil. It is
// called once, on another goroutine and without the session's lock, and must not block.
type Done func(error)

// Contend joins a group, or changes how the session contends there. Requests about one group take
// effect in the order of their calls.
func (s *Session) Contend(entry *pb.ContendEntry, done Done) {
	s.enqueue(contendRequest,
		item{group: entry.GetGroup(), entry: entry, size: proto.Size(entry), done: done})
}

// Withdraw leaves a group.
func (s *Session) Withdraw(group string, done Done) {
	s.enqueue(withdrawRequest, item{group: group, size: len(group), done: done})
}

func (s *Session) enqueue(kind requestKind, added item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests.closed {
		go added.finish(ErrOver)
		return
	}
	s.requests.add(kind, added)
	s.hasRequests.raise()
}

type requestKind int

const (
	contendRequest requestKind = iota
	withdrawRequest
	reportRequest
	closeRequest
)

type item struct {
	group  string
	entry  *pb.ContendEntry
	report *pb.Report
	size   int
	done   Done
}

func (i item) finish(err error) {
	if i.done != nil {
		i.done(err)
	}
}

// batch is one request. Once it has a number, its contents are fixed.
type batch struct {
	kind   requestKind
	seq    uint64
	items  []item
	groups map[string]bool
	size   int
}

// requests is the queue of a session. Only its first batch is ever on the way: rule 8.
type requests struct {
	queue  []*batch
	seq    uint64
	closed bool
}

// add puts an item into the newest batch that has room. It may overtake items about other groups:
// otherwise a node that withdraws from and releases each group in turn could batch nothing.
func (r *requests) add(kind requestKind, added item) {
	var target *batch
	for _, queued := range slices.Backward(r.queue) {
		if queued.seq != 0 || queued.groups[added.group] {
			break
		}
		hasRoom := len(queued.items) < batchItemsMax && queued.size+added.size <= batchBytesMax
		if queued.kind == kind && hasRoom {
			target = queued
			break
		}
	}
	if target == nil {
		target = &batch{kind: kind, groups: map[string]bool{}}
		r.queue = append(r.queue, target)
	}
	target.items = append(target.items, added)
	target.groups[added.group] = true
	target.size += added.size
}

func (r *requests) close() {
	if !r.closed {
		r.closed = true
		r.queue = append(r.queue, &batch{kind: closeRequest})
	}
}

// first numbers and returns the batch to send, or nil.
func (r *requests) first() *batch {
	if len(r.queue) == 0 {
		return nil
	}
	if r.queue[0].seq == 0 {
		r.seq++
		r.queue[0].seq = r.seq
	}
	return r.queue[0]
}

// take removes and returns the batch with this number, or nil if it was decided before.
func (r *requests) take(seq uint64) *batch {
	if len(r.queue) == 0 || seq == 0 || r.queue[0].seq != seq {
		return nil
	}
	decided := r.queue[0]
	r.queue = slices.Delete(r.queue, 0, 1)
	return decided
}

func (b *batch) message() *pb.NodeUp {
	switch b.kind {
	case contendRequest:
		request := &pb.Contend{RequestSeq: b.seq}
		for _, item := range b.items {
			request.Entries = append(request.Entries, item.entry)
		}
		return &pb.NodeUp{Message: &pb.NodeUp_Contend{Contend: request}}
	case withdrawRequest:
		request := &pb.Withdraw{RequestSeq: b.seq}
		for _, item := range b.items {
			request.Groups = append(request.Groups, item.group)
		}
		return &pb.NodeUp{Message: &pb.NodeUp_Withdraw{Withdraw: request}}
	case reportRequest:
		request := &pb.Reports{RequestSeq: b.seq}
		for _, item := range b.items {
			request.Reports = append(request.Reports, item.report)
		}
		return &pb.NodeUp{Message: &pb.NodeUp_Report{Report: request}}
	default:
		return &pb.NodeUp{Message: &pb.NodeUp_Close{Close: &pb.Close{RequestSeq: b.seq}}}
	}
}

// finish tells each item its outcome.
func (b *batch) finish(done *pb.RequestDone) {
	refused := map[int]*pb.ErrorInfo{}
	for _, refusal := range done.GetRefused() {
		refused[int(refusal.GetPosition())] = refusal.GetError()
	}
	for position, item := range b.items {
		switch {
		case done.GetError() != nil:
			item.finish(rpc.FromInfo(done.GetError()))
		case refused[position] != nil:
			item.finish(rpc.FromInfo(refused[position]))
		default:
			item.finish(nil)
		}
	}
}

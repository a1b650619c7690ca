package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

var (
	// ErrNotLeader means that this node does not lead the shard, or does not serve the slot. The
	// call has changed nothing: ask the router again.
	ErrNotLeader = errors.New("replica: this node does not lead here")
	// ErrLeadershipLost means that this node stopped leading before a write was acknowledged. The
	// write may or may not survive.
	ErrLeadershipLost = errors.New("replica: leadership ended before the write was acknowledged")
	// ErrFenced means that the copy does not follow that leader. The call has changed nothing.
	ErrFenced = errors.New("replica: this copy does not follow that leader")
	// ErrClosed means that the copy was deleted, or that its host has stopped.
	ErrClosed = errors.New("replica: the copy is closed")
)

// Replica is one copy of a shard. It is safe for concurrent use.
//
// A leader serves clients by [Replica.Write] and [Replica.Read], each followed by
// [Replica.AwaitAcknowledged], and followers by [Replica.NoteFollower] and [Replica.ServeFollower].
// A follower stores what it gets by [Replica.Follow].
//
// A method holds the copy's lock while its callback runs, so that no poll is answered in the middle
// of a write. A callback must not call a Replica, and should be short: the node may answer no poll
// for any shard meanwhile. If a callback that may change the log fails or panics, nobody knows what
// the log holds, and the host stops.
type Replica[L Log] struct {
	shard  Shard
	member Member
	// wake tells the host that a report may be due, and fail stops it.
	wake func()
	fail func(error)

	mu     sync.Mutex
	core   *core[L]
	tenure *session.Tenure // the last one that became active
	// acknowledged outlasts its tenure, so that the last writes before a handover are answered.
	acknowledged Position
	// isAwaited says whether the host waits for a follower's progress.
	isAwaited bool
	isClosed  bool
	changed   chan struct{} // nil while nobody waits
	following *following
}

// following is a period in which the copy has one source.
type following struct {
	leader *pb.ShardLeader
	cancel context.CancelFunc
}

// State is what a copy knows at one moment. It is zero once the copy is closed.
type State struct {
	// Position is that of its log.
	Position Position
	// Token is that under which it leads, or 0. It says nothing about the lease.
	Token uint64
	// Acknowledged is the last of its writes as a leader that is acknowledged.
	Acknowledged Position
	// Slots are those of the shard. They are empty between sessions.
	Slots Slots
	// Version rises when the replica set is to change. Such a change waits for the followers' next
	// positions, so a leader that holds their requests should answer them then.
	Version uint64
}

// Shard returns the shard that this is a copy of.
func (r *Replica[L]) Shard() Shard { return r.shard }

// Member identifies this copy. Send it to the leader with each position.
func (r *Replica[L]) Member() Member { return r.member }

// State returns the copy's current state.
func (r *Replica[L]) State() State {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isClosed {
		return State{}
	}
	return State{
		Position:     r.core.log.Position(),
		Token:        r.core.token(),
		Acknowledged: r.acknowledged,
		Slots:        slotsOf(r.core.assignment.GetSlots()),
		Version:      r.core.assignment.GetVersion(),
	}
}

// Changed returns a channel that is closed when the [State] may have changed. Call it before you
// look at what you wait for.
func (r *Replica[L]) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nextChange()
}

// Write runs store if this node leads and serves the slot, and returns the log's new position.
// store writes durably, under the token of the log's position. To refuse a client's request, it
// writes nothing and returns nil.
func (r *Replica[L]) Write(slot uint32, store func(log L) error) (at Position, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.hasLease() {
		return at, ErrNotLeader
	}
	if err := r.change(ErrNotLeader, func() (bool, error) {
		return r.core.write(slot, store)
	}); err != nil {
		return at, err
	}
	return r.core.log.Position(), nil
}

// Read runs get if this node leads and serves the slot. get may see writes that can still be lost,
// so await the returned position before you answer.
func (r *Replica[L]) Read(slot uint32, get func(log L)) (Position, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.hasLease() || !r.core.serves(slot) {
		return Position{}, ErrNotLeader
	}
	get(r.core.log)
	return r.core.log.Position(), nil
}

// AwaitAcknowledged waits until enough copies have a position, so that no later leader lacks it.
// Without enough followers it waits until ctx ends. After an error, a write at this position may or
// may not survive.
func (r *Replica[L]) AwaitAcknowledged(ctx context.Context, at Position) error {
	for {
		r.mu.Lock()
		token, acknowledged, changed := r.core.token(), r.acknowledged, r.nextChange()
		r.mu.Unlock()
		if at.Token != 0 && acknowledged.Token == at.Token && acknowledged.Offset >= at.Offset {
			return nil
		}
		if token == 0 || token != at.Token {
			return ErrLeadershipLost
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// RemoveGarbage runs remove if this node leads, and may delete the keys that a split or a merge has
// left behind. remove deletes all keys outside keep, by writes that followers copy. A copy that has
// taken slots over may do so only in a later tenure, and returns [ErrNotLeader] until then.
func (r *Replica[L]) RemoveGarbage(remove func(log L, keep Slots) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.change(ErrNotLeader, func() (bool, error) { return r.core.removeGarbage(remove) })
}

// NoteFollower notes a follower's durable position. Call it once for each of its messages, when
// that arrives: it also shows that the follower lives. An idle follower must repeat its position
// about once a second, or it counts as lagging.
func (r *Replica[L]) NoteFollower(follower Member, at Position) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.core.noteFollower(follower, at)
	if r.noteAcknowledged() {
		r.notify()
	}
	if r.isAwaited {
		r.wake()
	}
}

// ServeFollower runs get, for what a follower lacks, if this node leads. It returns the leader's
// position, which the follower needs for [Replica.Follow].
func (r *Replica[L]) ServeFollower(get func(log L)) (Position, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.token() == 0 {
		return Position{}, ErrNotLeader
	}
	get(r.core.log)
	return r.core.log.Position(), nil
}

// Follow runs store with data from the leader that was at this position, unless that leader is
// fenced out. Call it for each answer, even an empty one: it shows that the copy has caught up.
func (r *Replica[L]) Follow(leader Position, store func(log L) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.isLoading() {
		defer r.wake()
	}
	return r.change(ErrFenced, func() (bool, error) { return r.core.follow(leader, store) })
}

// Maintain runs work that leaves the position as it is, such as a compaction.
func (r *Replica[L]) Maintain(work func(log L) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.change(ErrClosed, func() (bool, error) { return true, work(r.core.log) })
}

// update lets the host change the core. It does nothing to a closed copy.
func (r *Replica[L]) update(apply func(core *core[L]) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.checkSource()
	return r.change(nil, func() (bool, error) { return true, apply(r.core) })
}

// followLeaders calls follow for one source after another, until the copy is closed.
func (r *Replica[L]) followLeaders(follow func(context.Context, Leader)) {
	for {
		r.mu.Lock()
		source, isClosed := r.core.source(), r.isClosed
		ctx, cancel := context.WithCancel(context.Background())
		r.following = &following{source, cancel}
		r.mu.Unlock()
		switch {
		case isClosed:
			cancel()
			return
		case source == nil:
			<-ctx.Done()
		default:
			endpoints := slices.Clone(source.GetEndpoints())
			follow(ctx, Leader{source.GetNode(), source.GetToken(), endpoints})
		}
		cancel()
	}
}

// close ends all use of the log, and closes it.
func (r *Replica[L]) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shut()
	return r.core.log.Close()
}

// The methods below need the lock.

// change runs something that may change the log, and returns refusal if that did not run.
func (r *Replica[L]) change(refusal error, run func() (bool, error)) error {
	if r.isClosed {
		return refusal
	}
	// A caller may recover from a panic, as net/http does.
	failure := errors.New("a callback panicked")
	defer func() {
		if failure != nil {
			r.shut()
			r.fail(fmt.Errorf("changing the copy of %s: %w", r.shard.Name, failure))
		}
	}()
	var hasRun bool
	if hasRun, failure = run(); failure != nil {
		return failure
	}
	if !hasRun {
		return refusal
	}
	r.noteAcknowledged()
	r.notify()
	return nil
}

// noteAcknowledged reports whether more writes are acknowledged than before.
func (r *Replica[L]) noteAcknowledged() bool {
	acknowledged := r.core.acknowledged()
	hasRisen := acknowledged.Compare(r.acknowledged) > 0
	if hasRisen {
		r.acknowledged = acknowledged
	}
	return hasRisen
}

func (r *Replica[L]) shut() {
	r.core.unassign()
	r.isClosed = true
	r.checkSource()
	r.notify()
}

func (r *Replica[L]) hasLease() bool {
	return r.tenure != nil && r.tenure.Token() == r.core.token() && r.tenure.Left() > 0
}

func (r *Replica[L]) checkSource() {
	if r.following != nil && (r.isClosed || !proto.Equal(r.following.leader, r.core.source())) {
		r.following.cancel()
	}
}

func (r *Replica[L]) nextChange() <-chan struct{} {
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.changed
}

func (r *Replica[L]) notify() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

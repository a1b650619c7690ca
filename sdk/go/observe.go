package quorate

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"

	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

// An idle server speaks at least every ten seconds.
const observeSilenceMax = 15 * time.Second

// Leader says who leads a group. It may be out of date, so it does not replace a token or a lease.
type Leader struct {
	Group string
	// Node is empty, like all that follows, while nobody leads or the group does not exist.
	Node  string
	Token uint64
	// Endpoints and Metadata are what the leader advertises.
	Endpoints []string
	Metadata  map[string]string
}

// Observe yields the group's current leader, and then each change. It reconnects by itself, and
// may miss leaders that came and went meanwhile. It ends with an error: that of ctx, or a refusal.
func (c *Client) Observe(ctx context.Context, group string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		if err := session.CheckName("group", group); err != nil {
			yield(Leader{}, fmt.Errorf("quorate: %w", err))
			return
		}
		// No token has this value, so the first snapshot is news even if it lacks the group.
		tokens := map[string]uint64{group: ^uint64(0)}
		(&observer{prefix: group, isExact: true, tokens: tokens, yield: yield}).run(ctx, c)
	}
}

// ObservePrefix is like [Client.Observe], for all groups whose names begin with the prefix.
func (c *Client) ObservePrefix(ctx context.Context, prefix string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		(&observer{prefix: prefix, tokens: map[string]uint64{}, yield: yield}).run(ctx, c)
	}
}

type observer struct {
	prefix  string
	isExact bool
	yield   func(Leader, error) bool

	tokens   map[string]uint64 // By group: the token that was yielded last.
	snapshot map[string]*pb.GroupState
	revision uint64
}

func (o *observer) run(ctx context.Context, client *Client) {
	watch := rpc.Watch[pb.WatchItem]{
		Task: "observe " + o.prefix, Silence: observeSilenceMax, Open: o.open, Handle: o.handle,
	}
	if err := watch.Run(ctx, client.rpc()); err != nil {
		o.yield(Leader{}, fmt.Errorf("quorate: observing %q: %w", o.prefix, err))
	}
}

func (o *observer) open(
	ctx context.Context, api pb.QuorateClient,
) (grpc.ServerStreamingClient[pb.WatchItem], error) {
	o.snapshot = map[string]*pb.GroupState{}
	return api.WatchGroups(ctx, &pb.WatchGroupsRequest{Prefix: o.prefix, MinRevision: o.revision})
}

func (o *observer) handle(message *pb.WatchItem) bool {
	switch item := message.Item.(type) {
	case *pb.WatchItem_SnapshotChunk:
		for _, state := range item.SnapshotChunk.GetGroups() {
			o.snapshot[state.GetName()] = state
		}
	case *pb.WatchItem_SnapshotEnd:
		o.revision = item.SnapshotEnd.GetRevision()
		return o.applySnapshot()
	case *pb.WatchItem_Delta:
		o.revision = item.Delta.GetRevision()
		state := item.Delta.GetGroup()
		if item.Delta.GetDeleted() {
			return o.update(state.GetName(), nil)
		}
		return o.update(state.GetName(), state)
	case *pb.WatchItem_Progress:
		o.revision = item.Progress.GetRevision()
	case *pb.WatchItem_Resync:
		clear(o.snapshot)
	}
	return true
}

func (o *observer) applySnapshot() bool {
	defer clear(o.snapshot)
	for group := range o.tokens {
		if o.snapshot[group] == nil {
			o.snapshot[group] = nil
		}
	}
	for _, group := range slices.Sorted(maps.Keys(o.snapshot)) {
		if !o.update(group, o.snapshot[group]) {
			return false
		}
	}
	return true
}

// update yields the group's leader if it has changed. A nil state stands for a deleted group.
func (o *observer) update(group string, state *pb.GroupState) bool {
	if o.isExact && group != o.prefix {
		return true
	}
	leader := Leader{Group: group}
	phase := state.GetPhase()
	if phase == pb.Phase_PHASE_ACTIVE || phase == pb.Phase_PHASE_DRAINING {
		leader.Node, leader.Token = state.GetNode(), state.GetToken()
		leader.Endpoints = state.GetConfiguration().GetEndpoints()
		leader.Metadata = state.GetConfiguration().GetMetadata()
	}
	before, isKnown := o.tokens[group]
	if o.tokens[group] = leader.Token; state == nil && !o.isExact {
		delete(o.tokens, group)
	}
	return isKnown && before == leader.Token || o.yield(leader, nil)
}

package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	endpointsMax      = 8
	endpointsBytesMax = 600
	fixedSlotsLabel   = "quorate/fixed-slots"
)

// Options says how a node hosts a set. Set, Name and Follow are required.
type Options[L Log] struct {
	// Set names the set of shards.
	Set string
	// Create is how to create the set if it is missing. Without it, a missing set is an error.
	Create *SetSpec

	// Name is the node's name. Its copies count only under this name, so keep it across restarts.
	Name string
	// Labels describe the node, such as its zone.
	Labels map[string]string
	// TTL is how long the node may be silent before others lead its shards. The default is 5 s.
	TTL time.Duration
	// Healthy is asked before each keep-alive and each session. While it is false or blocks, the
	// node sends none and opens none.
	Healthy func() bool
	// Endpoints are the addresses that followers and routers get: at most 8, of 600 bytes together.
	Endpoints []string

	// Follow copies from a leader into a replica, by [Replica.Follow], until ctx ends. If it
	// returns earlier, it is called again after a pause. A replica has one call at a time.
	Follow func(ctx context.Context, replica *Replica[L], leader Leader) error
}

// SetSpec describes a new set. It gets fixed slots unless the storage is a [SlotMover].
type SetSpec struct {
	// Shards is the number of shards. The default is 1.
	Shards uint32
	// Replicas is how many nodes host each shard. The default is 3. A majority has each write.
	Replicas uint32
	// Spread names a label in which the nodes of a shard must differ, such as "zone".
	Spread string
}

func (o *Options[L]) check() error {
	switch size := len(strings.Join(o.Endpoints, "")); {
	case o.Name == "":
		return errors.New("the option Name is missing: give one that stays across restarts")
	case o.Follow == nil:
		return errors.New("the option Follow is missing: give a function that copies logs")
	case len(o.Endpoints) > endpointsMax || size > endpointsBytesMax:
		return fmt.Errorf("%d Endpoints have %d bytes: give at most %d, of %d bytes together",
			len(o.Endpoints), size, endpointsMax, endpointsBytesMax)
	}
	return session.CheckName("set", o.Set)
}

// prepareSet creates the set if it is missing, and checks that the storage can host it.
func (h *Host[L]) prepareSet(ctx context.Context) error {
	if h.options.Create == nil && h.mover != nil {
		return nil
	}
	spec, err := h.findSet(ctx)
	if err == nil && spec == nil && h.options.Create != nil {
		if err = h.createSet(ctx); err == nil {
			spec, err = h.findSet(ctx)
		}
	}
	isFixedSlots := func(label *pb.Label) bool { return label.GetKey() == fixedSlotsLabel }
	switch {
	case err != nil:
		return err
	case spec == nil:
		return errors.New("there is no such set: run `quorate shards create`, or set Create")
	case h.mover == nil && !slices.ContainsFunc(spec.GetGroup().GetPrefer(), isFixedSlots):
		return fmt.Errorf("its shards may be split and merged, but %T is no replica.SlotMover: "+
			"implement MoveSlots, or run `quorate shards change %s --fixed-slots`",
			h.storage, h.options.Set)
	}
	return nil
}

// findSet returns the set's spec, or nil.
func (h *Host[L]) findSet(ctx context.Context) (*pb.ShardSpec, error) {
	request := &pb.ListShardsRequest{Set: h.options.Set}
	list, err := call(ctx, h.client, pb.QuorateClient.ListShards, request)
	for _, set := range list.GetSets() {
		if set.GetSet() == h.options.Set {
			return set.GetSpec(), nil
		}
	}
	return nil, err
}

func (h *Host[L]) createSet(ctx context.Context) error {
	spec := &pb.ShardSpec{
		Replicas:  cmp.Or(h.options.Create.Replicas, 3),
		Spread:    h.options.Create.Spread,
		LoadsMax:  4,
		AwayMaxMs: uint64((10 * time.Minute).Milliseconds()),
		Group:     rpc.DefaultGroupSpec(),
	}
	if h.mover == nil {
		spec.Group.Prefer = []*pb.Label{{Key: fixedSlotsLabel, Value: "true"}}
	}
	for retry := h.client.NewRetry("create the set"); ; {
		_, err := call(ctx, h.client, pb.QuorateClient.CreateShards, &pb.CreateShardsRequest{
			Mutation: rpc.NewMutation(),
			Set:      h.options.Set,
			Count:    cmp.Or(h.options.Create.Shards, 1),
			Spec:     spec,
		})
		switch code := rpc.Code(err); {
		case err == nil, code == "group-exists":
			return nil
		// A new cluster has its features a moment after its first leader.
		case code != "newer-contract":
			return fmt.Errorf("creating the set: %w", err)
		}
		if err := retry.Wait(ctx, err); err != nil {
			return err
		}
	}
}

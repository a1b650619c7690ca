package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	healthInterval = 100 * time.Millisecond
	// The pause before a follower tries again doubles between these.
	followPauseMin = 10 * time.Millisecond
	followPauseMax = 250 * time.Millisecond
)

// Host hosts one set's shards on one node. It is safe for concurrent use.
type Host[L Log] struct {
	client  *rpc.Client
	logger  *slog.Logger
	storage Storage[L]
	mover   SlotMover[L] // nil if the storage is none
	options Options[L]
	session session.Options

	hasRun    atomic.Bool
	failure   chan error // has the first error of a copy
	woken     *queue[string]
	followers sync.WaitGroup

	mu      sync.RWMutex
	byShard map[Shard]*Replica[L]
	// bySlot has the assigned copies that own slots, in the order of their first slots.
	bySlot []owner[L]
}

type owner[L Log] struct {
	slots   Slots
	replica *Replica[L]
}

// NewHost checks the options. The host does nothing until [Host.Run].
func NewHost[L Log](
	client *quorate.Client, storage Storage[L], options Options[L],
) (*Host[L], error) {
	node, err := session.NewOptions(options.Name, options.Labels, options.TTL, options.Healthy)
	if err := cmp.Or(options.check(), err); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	options.Endpoints = slices.Clone(options.Endpoints)
	mover, _ := storage.(SlotMover[L])
	return &Host[L]{
		client:  (*rpc.Client)(client),
		logger:  (*rpc.Client)(client).Logger().With("node", options.Name),
		storage: storage,
		mover:   mover,
		options: options,
		session: node,
		failure: make(chan error, 1),
		woken:   newQueue[string](),
		byShard: map[Shard]*Replica[L]{},
	}, nil
}

// Replica returns the copy of a shard, if it is open.
func (h *Host[L]) Replica(shard Shard) (*Replica[L], bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	replica, ok := h.byShard[shard]
	return replica, ok
}

// ReplicaFor returns the copy of the shard that has a slot, if this node hosts one.
func (h *Host[L]) ReplicaFor(slot uint32) (*Replica[L], bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	i, isFirst := h.findOwner(slot)
	if !isFirst {
		i--
	}
	if i < 0 || !h.bySlot[i].slots.Contains(slot) {
		return nil, false
	}
	return h.bySlot[i].replica, true
}

// Replicas returns all open copies, in no order.
func (h *Host[L]) Replicas() []*Replica[L] {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.Collect(maps.Values(h.byShard))
}

// Run hosts until ctx ends. It then hands over what it leads, for ten seconds at most, closes all
// logs and returns nil. It waits for servers that are away, and opens a new session whenever one is
// lost. It fails if the disk does, or if the servers refuse the node. Call it once.
func (h *Host[L]) Run(ctx context.Context) (err error) {
	if h.hasRun.Swap(true) {
		return errors.New("replica: this host has run before: make a new one")
	}
	defer func() {
		for _, replica := range h.Replicas() {
			err = errors.Join(err, replica.close())
		}
		h.followers.Wait()
		if err != nil {
			err = fmt.Errorf("replica: hosting the set %q: %w", h.options.Set, err)
		}
	}()
	err = h.prepareSet(ctx)
	for err == nil && ctx.Err() == nil {
		if h.session.Healthy() {
			err = h.runSession(ctx)
		} else {
			time.Sleep(healthInterval)
		}
	}
	select {
	case failure := <-h.failure:
		return failure
	default:
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

// runSession returns nil once a session is lost, or has left.
func (h *Host[L]) runSession(ctx context.Context) error {
	stored, err := h.storage.List()
	if err != nil {
		return fmt.Errorf("listing the copies: %w", err)
	}
	opened, err := session.Open(ctx, h.client, h.session)
	if err != nil {
		return err
	}
	// Others need not wait for the TTL.
	defer opened.Close()
	request := &pb.HostReplicasRequest{Session: opened.Key(), Set: h.options.Set}
	for _, shard := range stored {
		request.Stored = append(request.Stored, shard.proto())
	}
	_, err = call(ctx, h.client, pb.QuorateClient.HostReplicas, request)
	if err == nil {
		err = newDriver(h, opened).run(ctx)
	}
	if !isSessionOver(err) {
		return err
	}
	h.logger.Warn("quorate: the session is lost; opening a new one")
	return nil
}

func isSessionOver(err error) bool {
	code := rpc.Code(err)
	return errors.Is(err, session.ErrOver) || code == "unknown-session" || code == "session-revoked"
}

// call repeats a request until it is answered, or ctx ends.
func call[Request, Reply any](
	ctx context.Context,
	client *rpc.Client,
	method func(pb.QuorateClient, context.Context, Request, ...grpc.CallOption) (Reply, error),
	request Request,
) (Reply, error) {
	return client.Call(ctx, func(ctx context.Context, server pb.QuorateClient) (Reply, error) {
		reply, err := method(server, ctx, request)
		// These calls are safe to repeat, and one server's bug must not stop the node.
		if rpc.Code(err) == "internal" {
			err = rpc.Transient(err.Error())
		}
		return reply, err
	})
}

// open returns the copy of a shard, and opens or creates it if necessary.
func (h *Host[L]) open(shard Shard) (*Replica[L], error) {
	if replica, ok := h.Replica(shard); ok {
		return replica, nil
	}
	log, err := h.storage.Open(shard)
	if err != nil {
		return nil, fmt.Errorf("opening the copy of %s: %w", shard.Name, err)
	}
	core := newCore(h.options.Name, log)
	if core.member.Data == 0 {
		err := fmt.Errorf("the copy of %s has the id 0: give it one from NewDataID", shard.Name)
		return nil, errors.Join(err, log.Close())
	}
	replica := &Replica[L]{
		shard:  shard,
		member: core.member,
		core:   core,
		wake:   func() { h.woken.push(shard.Name) },
		fail:   h.fail,
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byShard[shard] = replica
	h.followers.Go(func() {
		replica.followLeaders(func(ctx context.Context, leader Leader) {
			h.follow(ctx, replica, leader)
		})
	})
	return replica, nil
}

// delete closes a copy and deletes it.
func (h *Host[L]) delete(shard Shard) error {
	h.mu.Lock()
	replica := h.byShard[shard]
	delete(h.byShard, shard)
	h.mu.Unlock()
	if replica != nil {
		if err := replica.close(); err != nil {
			return err
		}
	}
	return h.storage.Delete(shard)
}

func (h *Host[L]) fail(err error) {
	select {
	case h.failure <- err:
	default:
	}
}

// follow keeps a copy following one leader until ctx ends.
func (h *Host[L]) follow(ctx context.Context, replica *Replica[L], leader Leader) {
	for pause := followPauseMin; ctx.Err() == nil; pause = min(2*pause, followPauseMax) {
		// The leader may be away, or not know yet that it leads.
		if err := h.options.Follow(ctx, replica, leader); err != nil && ctx.Err() == nil {
			h.logger.Debug("quorate: cannot follow",
				"shard", replica.shard.Name, "leader", leader.Node, "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// route makes ReplicaFor find a copy. A shard's first slot never changes.
func (h *Host[L]) route(slots Slots, replica *Replica[L]) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i, ok := h.findOwner(slots.From); ok {
		h.bySlot[i] = owner[L]{slots, replica}
	} else {
		h.bySlot = slices.Insert(h.bySlot, i, owner[L]{slots, replica})
	}
}

func (h *Host[L]) unroute(slots Slots, replica *Replica[L]) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i, ok := h.findOwner(slots.From); ok && h.bySlot[i].replica == replica {
		h.bySlot = slices.Delete(h.bySlot, i, i+1)
	}
}

func (h *Host[L]) findOwner(from uint32) (int, bool) {
	return slices.BinarySearchFunc(h.bySlot, from, func(owner owner[L], from uint32) int {
		return cmp.Compare(owner.slots.From, from)
	})
}

package quorate

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

// An idle server speaks every five seconds.
const routesSilenceMax = 12 * time.Second

// SlotOf returns the slot of a key, from 0 to 65,535. It is the same in all SDKs and releases.
func SlotOf(key []byte) uint32 {
	hasher := fnv.New64a()
	hasher.Write(key)
	// The final mix of splitmix64.
	hash := hasher.Sum64()
	hash = (hash ^ hash>>30) * 0xbf58476d1ce4e5b9
	hash = (hash ^ hash>>27) * 0x94d049bb133111eb
	return uint32((hash ^ hash>>31) >> 48)
}

// Route says where the keys of one shard are served. Do not modify its slices.
type Route struct {
	Shard string
	// The shard has the slots from From up to, but not including, To.
	From, To uint32
	// Epoch rises when slots change hands, at a split or a merge.
	Epoch uint64
	// Leader has no Node while nobody leads, and never has Metadata.
	Leader Leader
	// Replicas are the nodes that have the data, including the leader.
	Replicas []Replica
}

// Replica is a node with a copy of a shard, and its last known addresses.
type Replica struct {
	Node      string
	Endpoints []string
}

// Router finds the shard of a key. Look-ups never wait, and while no server answers they return
// the last known routes. It is safe for concurrent use.
type Router struct {
	table  atomic.Pointer[routeTable]
	cancel context.CancelFunc
}

// routeTable is immutable.
type routeTable struct {
	routes   []Route // Sorted by slot.
	err      error
	replaced chan struct{}
}

// NewRouter watches the routes of a set of shards. ctx limits only the wait for the first routes.
// Close the router in the end.
func (c *Client) NewRouter(ctx context.Context, set string) (*Router, error) {
	if err := session.CheckName("set", set); err != nil {
		return nil, fmt.Errorf("quorate: %w", err)
	}
	watching, cancel := context.WithCancel(context.Background())
	router := &Router{cancel: cancel}
	router.table.Store(&routeTable{replaced: make(chan struct{})})
	first := router.Changed()
	go router.watch(watching, c.rpc(), set)
	select {
	case <-first:
	case <-ctx.Done():
		cancel()
		return nil, fmt.Errorf("quorate: waiting for the routes of %q: %w", set, ctx.Err())
	}
	if table := router.table.Load(); len(table.routes) == 0 && table.err != nil {
		cancel()
		return nil, table.err
	}
	return router, nil
}

// Route returns the route of a key, if one is known. It may be out of date: if its leader refuses
// the key, wait a short while for [Router.Changed], and try again.
func (r *Router) Route(key []byte) (Route, bool) {
	routes, slot := r.table.Load().routes, SlotOf(key)
	if at := firstEndingAfter(routes, slot); at < len(routes) && routes[at].From <= slot {
		return routes[at], true
	}
	return Route{}, false
}

// Routes returns all routes, by their slots.
func (r *Router) Routes() []Route { return slices.Clone(r.table.Load().routes) }

// Changed returns a channel that is closed at the next change of the routes or of [Router.Err].
// Get it before the look-up, so that no change is missed.
func (r *Router) Changed() <-chan struct{} { return r.table.Load().replaced }

// Err returns why the servers refuse to send routes, or nil. The router keeps trying.
func (r *Router) Err() error { return r.table.Load().err }

// Close ends the watch.
func (r *Router) Close() { r.cancel() }

func (r *Router) watch(ctx context.Context, client *rpc.Client, set string) {
	var revision uint64
	var parts []*pb.Route
	type stream = grpc.ServerStreamingClient[pb.RouteUpdate]
	watch := rpc.Watch[pb.RouteUpdate]{
		Task: "watch the routes of " + set, Silence: routesSilenceMax,
		Open: func(ctx context.Context, api pb.QuorateClient) (stream, error) {
			parts = nil
			return api.WatchRoutes(ctx, &pb.WatchRoutesRequest{Set: set, MinRevision: revision})
		},
		Handle: func(update *pb.RouteUpdate) bool {
			if parts = append(parts, update.GetRoutes()...); update.GetIsLast() {
				if len(parts) > 0 {
					r.publish(merge(r.Routes(), parts), nil)
				}
				revision, parts = update.GetRevision(), nil
			}
			return true
		},
	}
	for {
		err := watch.Run(ctx, client)
		if ctx.Err() != nil {
			return
		}
		err = fmt.Errorf("quorate: watching the routes of %q: %w", set, err)
		r.publish(r.table.Load().routes, err)
		time.Sleep(pauseTime)
	}
}

func (r *Router) publish(routes []Route, err error) {
	close(r.table.Swap(&routeTable{routes, err, make(chan struct{})}).replaced)
}

// merge lets each update replace all routes that overlap it.
func merge(routes []Route, updates []*pb.Route) []Route {
	for _, update := range updates {
		route := routeOf(update)
		first := firstEndingAfter(routes, route.From)
		end := sort.Search(len(routes), func(at int) bool { return routes[at].From >= route.To })
		routes = slices.Replace(routes, first, max(first, end), route)
	}
	return routes
}

func firstEndingAfter(routes []Route, slot uint32) int {
	return sort.Search(len(routes), func(at int) bool { return routes[at].To > slot })
}

func routeOf(message *pb.Route) Route {
	leader := message.GetLeader()
	route := Route{
		Shard: message.GetShard(),
		From:  message.GetSlots().GetFrom(),
		To:    message.GetSlots().GetTo(),
		Epoch: message.GetEpoch(),
		Leader: Leader{
			Group: message.GetShard(), Node: leader.GetNode(),
			Token: leader.GetToken(), Endpoints: leader.GetEndpoints(),
		},
	}
	for _, replica := range message.GetReplicas() {
		route.Replicas = append(route.Replicas, Replica{replica.GetNode(), replica.GetEndpoints()})
	}
	return route
}

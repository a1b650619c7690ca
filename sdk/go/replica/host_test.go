//go:build unix

package replica_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/testcluster"
	"quorate.dev/sdk/go/replica"
)

type options = replica.Options[*memoryLog]

// fleet is the nodes of one set with one shard.
type fleet struct {
	network
	t        *testing.T
	cluster  *testcluster.Cluster
	set      string
	replicas uint32
	nodes    []*node
}

type node struct {
	*host
	storage memoryStorage
	relay   *testcluster.Relay
	stop    context.CancelFunc
	// wait returns the result of Run.
	wait func() error
}

func (f *fleet) start(name string, change func(*options)) *node {
	f.t.Helper()
	n := &node{storage: memoryStorage{}, relay: testcluster.NewRelay(f.t, f.cluster.Endpoints[0])}
	client, err := quorate.NewClient(quorate.ClientOptions{
		Endpoints: []string{n.relay.Address},
		Logger:    slog.New(slog.NewTextHandler(f.t.Output(), nil)),
	})
	check(f.t, err, nil)
	f.t.Cleanup(client.Close)
	given := options{
		Set:    f.set,
		Create: &replica.SetSpec{Replicas: f.replicas},
		Name:   f.set + "-" + name,
		TTL:    30 * time.Second,
		Follow: f.follow,
	}
	if change != nil {
		change(&given)
	}
	n.host, err = replica.NewHost(client, n.storage, given)
	check(f.t, err, nil)
	f.hosts.Store(given.Name, n.host)
	ctx, stop := context.WithTimeout(f.t.Context(), testcluster.Timeout)
	result := make(chan error, 1)
	go func() { result <- n.Run(ctx) }()
	n.stop, n.wait = stop, sync.OnceValue(func() error { return <-result })
	f.t.Cleanup(func() { _ = n.wait() })
	f.nodes = append(f.nodes, n)
	return n
}

// write waits until a node has an acknowledged write in a slot.
func (f *fleet) write(slot uint32) (leader *node, held *shard, at replica.Position) {
	f.t.Helper()
	testcluster.Eventually(f.t, "a write is acknowledged", func() bool {
		for _, leader = range f.nodes {
			var err error
			if held, _ = leader.ReplicaFor(slot); held == nil {
				continue
			}
			if at, err = held.Write(slot, (*memoryLog).write); err == nil {
				return held.AwaitAcknowledged(f.t.Context(), at) == nil
			}
		}
		return false
	})
	return leader, held, at
}

// startThree starts three nodes, and waits until all are members.
func (f *fleet) startThree(change func(*options)) {
	f.t.Helper()
	f.replicas = 3
	for _, name := range []string{"a", "b", "c"} {
		f.start(name, change)
	}
	f.write(0)
	testcluster.Eventually(f.t, "the shard has its replicas", func() bool {
		return strings.Count(f.cluster.Run("shards", "list", f.set, "-o", "json"), `"ready"`) == 2
	})
}

func check(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func checkText(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got the error %v, want one with %q", err, want)
	}
}

func TestHost(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, 1)
	for name, test := range map[string]func(*testing.T, *fleet){
		"acknowledges-only-what-a-follower-has": acknowledgesOnlyWhatAFollowerHas,
		"hands-over-before-it-stops":            handsOverBeforeItStops,
		"stops-serving-when-cut-off":            stopsServingWhenCutOff,
		"stops-after-a-failed-write":            stopsAfterAFailedWrite,
		"stops-after-a-panic":                   stopsAfterAPanic,
		"refuses-a-set-that-it-cannot-host":     refusesASetThatItCannotHost,
		"serves-through-a-split-it-cannot-do":   servesThroughASplitItCannotDo,
		"opens-no-session-while-unhealthy":      opensNoSessionWhileUnhealthy,
		"deletes-a-copy-when-ordered":           deletesACopyWhenOrdered,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, &fleet{t: t, cluster: cluster, set: name, replicas: 1})
		})
	}
}

func acknowledgesOnlyWhatAFollowerHas(t *testing.T, f *fleet) {
	f.startThree(nil)
	leader, held, _ := f.write(0)
	for _, n := range f.nodes {
		if other, _ := n.ReplicaFor(0); n != leader {
			_, err := other.Write(0, (*memoryLog).write)
			check(t, err, replica.ErrNotLeader)
			err = other.Follow(replica.Position{Token: 1}, (*memoryLog).write)
			check(t, err, replica.ErrFenced)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	f.pause.Lock()
	at, err := held.Write(0, (*memoryLog).write)
	early := held.AwaitAcknowledged(ended, at)
	f.pause.Unlock()
	check(t, err, nil)
	check(t, early, context.Canceled)
	check(t, held.AwaitAcknowledged(t.Context(), at), nil)
}

func handsOverBeforeItStops(t *testing.T, f *fleet) {
	f.startThree(nil)
	first, held, at := f.write(0)
	first.stop()
	check(t, first.wait(), nil)
	if !first.storage[held.Shard()].isClosed {
		t.Error("the log is still open")
	}
	check(t, held.Maintain((*memoryLog).write), replica.ErrClosed)
	check(t, held.AwaitAcknowledged(t.Context(), at), nil)
	if _, _, next := f.write(0); next.Token <= at.Token || next.Offset <= at.Offset {
		t.Errorf("the successor writes at %v, after %v", next, at)
	}
	if why := f.cluster.Run("why", held.Shard().Name); !strings.Contains(why, "released") {
		t.Errorf("the tenure was not released:\n%s", why)
	}
}

func stopsServingWhenCutOff(t *testing.T, f *fleet) {
	f.startThree(func(o *options) { o.TTL = 2 * time.Second })
	first, held, at := f.write(0)
	first.relay.Cut()
	all := f.nodes
	f.nodes = slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return n == first })
	_, _, next := f.write(0)
	if next.Offset <= at.Offset {
		t.Errorf("the successor writes at %v, after %v", next, at)
	}
	_, err := held.Read(0, func(*memoryLog) { t.Error("the old leader reads") })
	check(t, err, replica.ErrNotLeader)
	_, err = held.Write(0, (*memoryLog).write)
	check(t, err, replica.ErrNotLeader)
	first.relay.Connect(f.cluster.Endpoints[0])
	testcluster.Eventually(t, "the old leader follows in a new session", func() bool {
		return held.State().Position.Compare(next) >= 0
	})
}

func stopsAfterAFailedWrite(t *testing.T, f *fleet) {
	f.start("a", nil)
	leader, held, _ := f.write(0)
	full := errors.New("the disk is full")
	_, err := held.Write(0, func(*memoryLog) error { return full })
	check(t, err, full)
	_, err = held.Write(0, (*memoryLog).write)
	check(t, err, replica.ErrNotLeader)
	check(t, leader.wait(), full)
}

func stopsAfterAPanic(t *testing.T, f *fleet) {
	f.start("a", nil)
	leader, held, _ := f.write(0)
	func() {
		defer func() { _ = recover() }()
		_, _ = held.Write(0, func(*memoryLog) error { panic("half written") })
	}()
	checkText(t, leader.wait(), "panicked")
}

func refusesASetThatItCannotHost(t *testing.T, f *fleet) {
	checkText(t, f.start("a", func(o *options) { o.Create = nil }).wait(), "no such set")
	// A host waits for a new cluster's features, and the command does not.
	f.start("other", func(o *options) { o.Set += "-other" })
	f.write(0)
	f.cluster.Run("shards", "create", f.set, "--count", "1")
	checkText(t, f.start("b", nil).wait(), "--fixed-slots")
	f.cluster.Run("shards", "change", f.set, "--fixed-slots")
	next := f.start("c", nil)
	testcluster.Eventually(t, "it hosts the set", func() bool { return len(next.Replicas()) == 1 })
}

func servesThroughASplitItCannotDo(t *testing.T, f *fleet) {
	f.start("a", nil)
	_, held, _ := f.write(0)
	before := held.State().Version
	f.cluster.Run("shards", "change", f.set, "--fixed-slots=false")
	f.cluster.Run("shards", "split", held.Shard().Name)
	testcluster.Eventually(t, "it is to give slots", func() bool {
		return held.State().Version > before
	})
	if _, served, _ := f.write(1<<16 - 1); served != held {
		t.Error("the slots have changed hands")
	}
}

func opensNoSessionWhileUnhealthy(t *testing.T, f *fleet) {
	var asked atomic.Int64
	f.start("a", func(o *options) {
		o.Healthy = func() bool {
			count := asked.Add(1)
			if own, _ := f.hosts.Load(o.Name); count == 4 && len(own.(*host).Replicas()) > 0 {
				t.Error("it hosts while it is unhealthy")
			}
			return count > 4
		}
	})
	f.write(0)
}

func deletesACopyWhenOrdered(t *testing.T, f *fleet) {
	first := f.start("a", nil)
	_, _, at := f.write(0)
	f.start("b", nil)
	testcluster.Eventually(t, "the second node hosts", func() bool {
		return strings.Contains(f.cluster.Run("shards", "list"), f.set+"-b")
	})
	f.cluster.Run("shards", "drain", f.set+"-a")
	testcluster.Eventually(t, "its copy is gone", func() bool { return len(first.Replicas()) == 0 })
	if _, _, next := f.write(0); next.Offset <= at.Offset {
		t.Errorf("the successor writes at %v, after %v", next, at)
	}
	first.stop()
	if check(t, first.wait(), nil); len(first.storage) != 0 {
		t.Error("the copy is not deleted")
	}
}

func TestBadOptionsFailAtOnce(t *testing.T) {
	endpoints := []string{testcluster.FreeAddress(t)}
	client, err := quorate.NewClient(quorate.ClientOptions{Endpoints: endpoints})
	check(t, err, nil)
	defer client.Close()
	for want, change := range map[string]func(*options){
		"Name is missing":   func(o *options) { o.Name = "" },
		"Follow is missing": func(o *options) { o.Follow = nil },
		"set name":          func(o *options) { o.Set = "" },
		"TTL is 1ms":        func(o *options) { o.TTL = time.Millisecond },
		"at most 8":         func(o *options) { o.Endpoints = make([]string, 9) },
		"have 601 bytes":    func(o *options) { o.Endpoints = []string{strings.Repeat("a", 601)} },
	} {
		given := options{Set: "s", Name: "a", Follow: new(network).follow}
		change(&given)
		_, err := replica.NewHost(client, memoryStorage{}, given)
		checkText(t, err, want)
	}
}

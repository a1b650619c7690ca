//go:build unix

package quorate_test

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/testcluster"
)

func TestWorkStopsBeforeTheLeaseEnds(t *testing.T) {
	cluster, client := setUp(t)
	relay := testcluster.NewRelay(t, cluster.Endpoints[0])
	// A quarter of this TTL is enough for a busy machine.
	options := quorate.NodeOptions{TTL: 8 * time.Second}
	a := lead(t, newNode(t, connect(t, relay.Address), options), "g")
	first := a.nextRun()
	b := lead(t, newNode(t, client, quorate.NodeOptions{}), "g")
	relay.Cut()
	first.awaitCause(quorate.ErrLost)
	if b.wantNoRun(); !first.Valid() {
		t.Fatal("the work was stopped only after the lease")
	}
	first.returns <- nil
	second := b.nextRun()
	if first.Valid() {
		t.Fatal("two nodes lead")
	}
	second.returns <- nil
	relay.Connect(cluster.Endpoints[0])
	a.runAbove(second.Token())
}

func TestSessionOutlivesAnOutageOfAllServers(t *testing.T) {
	cluster, client := setUp(t)
	a := lead(t, newNode(t, client, quorate.NodeOptions{TTL: 4 * time.Second}), "g")
	first := a.nextRun()
	cluster.Kill(0)
	first.awaitCause(quorate.ErrLost)
	first.returns <- nil
	cluster.Restart(0)
	if again := a.nextRun(); again.Token() != first.Token() {
		t.Errorf("the token is %d, want %d", again.Token(), first.Token())
	}
}

func TestWorkGoesOnWhenItsServerFails(t *testing.T) {
	for name, fail := range map[string]func(*testcluster.Cluster, int){
		"killed": (*testcluster.Cluster).Kill,
		"frozen": (*testcluster.Cluster).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := testcluster.Start(t, 3)
			// With a leader among the servers, the node stays with its first endpoint.
			cluster.Run("group", "create", "g")
			options := quorate.NodeOptions{TTL: 12 * time.Second}
			node := newNode(t, connect(t, cluster.Endpoints...), options)
			first := lead(t, node, "g").nextRun()
			fail(cluster, 0)
			failedAt := time.Now()
			lead(t, node, "later").nextRun()
			testcluster.Eventually(t, "the lease is extended", func() bool {
				return time.Since(failedAt)+first.TimeLeft() > options.TTL
			})
			must(t, first.ctx.Err())
		})
	}
}

func TestEndpointOfAnotherProgramIsPassedOver(t *testing.T) {
	cluster, _ := setUp(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	stranger := grpc.NewServer()
	go stranger.Serve(listener)
	t.Cleanup(stranger.Stop)
	client := connect(t, listener.Addr().String(), cluster.Endpoints[0])
	node := newNode(t, client, quorate.NodeOptions{})
	first := lead(t, node, "g").nextRun()
	cluster.Kill(0)
	cluster.Restart(0)
	lead(t, node, "later").nextRun()
	must(t, first.ctx.Err())
}

func TestExitDoesNotWaitForLostServers(t *testing.T) {
	cluster, client := setUp(t)
	a := lead(t, newNode(t, client, quorate.NodeOptions{TTL: shortTTL}), "g")
	first := a.nextRun()
	cluster.Freeze(0)
	first.returns <- nil
	must(t, a.awaitResult())
}

func TestNameInUseEndsAllCampaigns(t *testing.T) {
	cluster, client := setUp(t)
	lead(t, newNode(t, client, quorate.NodeOptions{Name: "a"}), "g").nextRun()
	silent := testcluster.NewRelay(t, cluster.Endpoints[0])
	silent.Cut()
	client = connect(t, cluster.Endpoints[0], silent.Address)
	twin := newNode(t, client, quorate.NodeOptions{Name: "a", TTL: shortTTL})
	wantCode(t, lead(t, twin, "g").awaitResult(), "node-live")
}

func TestClientStaysWithItsCluster(t *testing.T) {
	ours, client := setUp(t)
	other := testcluster.Start(t, 1)
	ours.Run("group", "create", "g")
	other.Run("group", "create", "g")
	result := func(client *quorate.Client) error {
		return lead(t, newNode(t, client, quorate.NodeOptions{}), "g").awaitResult()
	}

	given := quorate.ClientOptions{
		Endpoints: ours.Endpoints, ClusterIdentity: strings.Repeat("1", 32),
	}
	wantCode(t, result(newClient(t, given)), "other-cluster")

	outvoted := connect(t, slices.Concat(other.Endpoints, ours.Endpoints, ours.Endpoints)...)
	lead(t, newNode(t, outvoted, quorate.NodeOptions{}), "most").nextRun()
	if groupOf(t, client, "most") == nil {
		t.Error("the node has joined the cluster of the minority")
	}

	relay := testcluster.NewRelay(t, ours.Endpoints[0])
	moved := lead(t, newNode(t, connect(t, relay.Address), quorate.NodeOptions{TTL: shortTTL}), "g")
	first := moved.nextRun()
	relay.Connect(other.Endpoints[0])
	first.awaitCause(quorate.ErrLost)
	first.returns <- nil
	wantCode(t, moved.awaitResult(), "other-cluster")
}

func TestNodeRefusesTokensThatHaveGoneBack(t *testing.T) {
	_, client := setUp(t)
	// As if it had led before a restore with an old epoch.
	must(t, (*rpc.Client)(client).Tokens().Admit(0, "g", 1<<60))
	err := lead(t, newNode(t, client, quorate.NodeOptions{}), "g").awaitResult()
	if err == nil || !strings.Contains(err.Error(), "--epoch") {
		t.Errorf("got %v", err)
	}
}

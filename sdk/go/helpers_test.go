//go:build unix

package quorate_test

import (
	"context"
	"errors"
	"testing"
	"time"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/testcluster"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	// For tests that wait for a lease to end.
	shortTTL = 2 * time.Second
	// For tests in which no lease may end, however busy the machine is.
	longTTL = 5 * time.Minute
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(testcluster.Timeout):
		t.Fatal("timed out")
	}
	return value
}

func wantIs(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func wantCode(t *testing.T, err error, code string) {
	t.Helper()
	if refusal, ok := errors.AsType[*quorate.Error](err); !ok || refusal.Code != code {
		t.Fatalf("got %v, want the code %s", err, code)
	}
}

// setUp runs the test in parallel, with one server and its client.
func setUp(t *testing.T) (*testcluster.Cluster, *quorate.Client) {
	t.Parallel()
	cluster := testcluster.Start(t, 1)
	return cluster, connect(t, cluster.Endpoints...)
}

func connect(t *testing.T, endpoints ...string) *quorate.Client {
	return newClient(t, quorate.ClientOptions{Endpoints: endpoints})
}

func newClient(t *testing.T, options quorate.ClientOptions) *quorate.Client {
	t.Helper()
	client, err := quorate.NewClient(options)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func newNode(t *testing.T, client *quorate.Client, options quorate.NodeOptions) *quorate.Node {
	t.Helper()
	if options.TTL == 0 {
		options.TTL = longTTL
	}
	node, err := client.NewNode(options)
	must(t, err)
	t.Cleanup(node.Close)
	return node
}

// campaign is a call of Lead whose work is steered by the test.
type campaign struct {
	t      *testing.T
	node   *quorate.Node
	runs   chan *run
	result chan error
	cancel context.CancelFunc
}

// run is a call of the work. It returns when it is told to, or when the test ends.
type run struct {
	*quorate.Leadership
	t       *testing.T
	ctx     context.Context
	returns chan error
}

func lead(t *testing.T, node *quorate.Node, group string) *campaign {
	return leadWith(t, node, quorate.CampaignOptions{}, group)
}

func leadWith(
	t *testing.T, node *quorate.Node, options quorate.CampaignOptions, group string,
) *campaign {
	ctx, cancel := context.WithCancel(t.Context())
	c := &campaign{t, node, make(chan *run, 16), make(chan error, 1), cancel}
	work := func(ctx context.Context, leadership *quorate.Leadership) error {
		current := &run{leadership, t, ctx, make(chan error, 1)}
		c.runs <- current
		select {
		case err := <-current.returns:
			return err
		case <-t.Context().Done():
			return nil
		}
	}
	go func() { c.result <- node.Lead(ctx, options, group, work) }()
	return c
}

func (c *campaign) nextRun() *run {
	c.t.Helper()
	select {
	case next := <-c.runs:
		return next
	case err := <-c.result:
		c.t.Fatalf("the campaign has ended: %v", err)
	case <-time.After(testcluster.Timeout):
		c.t.Fatal("no run has begun")
	}
	return nil
}

// runAbove returns the first run with a higher token, and ends those before it.
func (c *campaign) runAbove(token uint64) *run {
	c.t.Helper()
	for {
		next := c.nextRun()
		if next.Token() > token {
			return next
		}
		next.awaitCause(quorate.ErrLost)
		next.returns <- nil
	}
}

func (c *campaign) wantNoRun() {
	c.t.Helper()
	if len(c.runs) > 0 {
		c.t.Fatal("a run has begun")
	}
}

func (c *campaign) awaitResult() error {
	c.t.Helper()
	return receive(c.t, c.result)
}

func (r *run) awaitCause(want error) {
	r.t.Helper()
	receive(r.t, r.ctx.Done())
	wantIs(r.t, context.Cause(r.ctx), want)
}

// groupOf returns the servers' view of a group, or nil.
func groupOf(t *testing.T, client *quorate.Client, group string) *pb.GroupView {
	reply, _ := (*rpc.Client)(client).Call(t.Context(),
		func(ctx context.Context, api pb.QuorateClient) (*pb.GetGroupReply, error) {
			return api.GetGroup(ctx, &pb.GetGroupRequest{Name: group})
		})
	return reply.GetGroup()
}

func awaitContenders(t *testing.T, client *quorate.Client, group string, count uint32) {
	t.Helper()
	testcluster.Eventually(t, "the number of contenders is right", func() bool {
		return groupOf(t, client, group).GetContenders() == count
	})
}

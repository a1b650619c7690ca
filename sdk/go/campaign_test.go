//go:build unix

package quorate_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/testcluster"
	pb "quorate.dev/sdk/go/quoratev1"
)

// leaderAndStandby starts the nodes "a" and "b" in the group "g", and returns when "a" leads.
func leaderAndStandby(t *testing.T, client *quorate.Client) (a, b *campaign, first *run) {
	a = lead(t, newNode(t, client, quorate.NodeOptions{Name: "a"}), "g")
	first = a.nextRun()
	b = lead(t, newNode(t, client, quorate.NodeOptions{Name: "b"}), "g")
	awaitContenders(t, client, "g", 2)
	return a, b, first
}

func TestLeadCreatesTheGroupAndReturnsTheResult(t *testing.T) {
	cluster, client := setUp(t)
	done := errors.New("done")
	var kept *quorate.Leadership
	options := quorate.Options{Endpoints: cluster.Endpoints, TTL: longTTL}
	err := quorate.Lead(t.Context(), options, "g",
		func(_ context.Context, leadership *quorate.Leadership) error {
			if kept = leadership; !leadership.Valid() || leadership.TimeLeft() > longTTL {
				t.Errorf("the time left is %v", leadership.TimeLeft())
			}
			return done
		})
	wantIs(t, err, done)
	created := groupOf(t, client, "g")
	if kept.Valid() || created.GetState().GetVacancy() != pb.Cause_CAUSE_RELEASED {
		t.Errorf("the node has not resigned: %v", created)
	}
	cluster.Run("group", "create", "other")
	if want := groupOf(t, client, "other").GetSpec(); !proto.Equal(created.GetSpec(), want) {
		t.Errorf("the spec is %v, want %v", created.GetSpec(), want)
	}
}

func TestHandoverWaitsForTheWork(t *testing.T) {
	cluster, client := setUp(t)
	a, b, first := leaderAndStandby(t, client)
	cluster.Run("group", "transfer", "g", "--to", "b", "--no-wait")
	first.awaitCause(quorate.ErrHandover)
	phase := groupOf(t, client, "g").GetState().GetPhase()
	if phase != pb.Phase_PHASE_DRAINING || !first.Valid() || first.Context().Err() != nil {
		t.Fatalf("the work cannot finish in %v", phase)
	}
	b.wantNoRun()
	first.returns <- first.ctx.Err()
	second := b.nextRun()
	if first.Valid() || second.Token() <= first.Token() {
		t.Fatal("the first leadership has not ended")
	}
	second.returns <- nil
	must(t, b.awaitResult())
	a.runAbove(second.Token())
}

func TestCancelledHandoverRunsAgainUnderTheSameToken(t *testing.T) {
	cluster, client := setUp(t)
	a, _, first := leaderAndStandby(t, client)
	cluster.Run("group", "transfer", "g", "--to", "b", "--no-wait")
	first.awaitCause(quorate.ErrHandover)
	cluster.Run("group", "transfer", "g", "--abort")
	// Directives are ordered, so after this one the node has heard of the cancellation.
	lead(t, a.node, "later").nextRun()
	first.returns <- nil
	if again := a.nextRun(); again.Token() != first.Token() {
		t.Errorf("the token is %d, want %d", again.Token(), first.Token())
	}
}

func TestExitFinishesTheWorkAndResigns(t *testing.T) {
	_, client := setUp(t)
	a, b, first := leaderAndStandby(t, client)
	a.cancel()
	first.awaitCause(quorate.ErrResigning)
	if b.wantNoRun(); !first.Valid() || first.Context().Err() != nil {
		t.Fatal("the work cannot finish")
	}
	first.returns <- nil
	wantIs(t, a.awaitResult(), context.Canceled)

	second, failure := b.nextRun(), errors.New("cannot flush")
	standby := lead(t, a.node, "g")
	go b.node.Close()
	second.awaitCause(quorate.ErrResigning)
	second.returns <- failure
	wantIs(t, b.awaitResult(), failure)
	wantIs(t, lead(t, b.node, "g").awaitResult(), quorate.ErrClosed)
	standby.runAbove(second.Token())
}

func TestRevocationStopsWorkThatIsFinishing(t *testing.T) {
	cluster, client := setUp(t)
	_, b, first := leaderAndStandby(t, client)
	cluster.Run("group", "transfer", "g", "--to", "b", "--no-wait")
	first.awaitCause(quorate.ErrHandover)
	cluster.Run("group", "transfer", "g", "--to", "b", "--no-wait", "--force")
	receive(t, first.Context().Done())
	wantIs(t, context.Cause(first.Context()), quorate.ErrLost)
	if b.wantNoRun(); first.Valid() {
		t.Fatal("a revoked leadership is valid")
	}
	first.returns <- nil
	b.nextRun()
}

func TestPanicResigns(t *testing.T) {
	_, client := setUp(t)
	node := newNode(t, client, quorate.NodeOptions{})
	func() {
		defer func() { recover() }()
		t.Error(node.Lead(t.Context(), quorate.CampaignOptions{}, "g",
			func(context.Context, *quorate.Leadership) error { panic("a bug") }))
	}()
	lead(t, newNode(t, client, quorate.NodeOptions{}), "g").nextRun()
}

func TestRevokedSessionIsReplaced(t *testing.T) {
	cluster, client := setUp(t)
	a := lead(t, newNode(t, client, quorate.NodeOptions{TTL: shortTTL}), "g")
	first := a.nextRun()
	cluster.Run("session", "revoke", fmt.Sprint(groupOf(t, client, "g").GetState().GetSession()))
	first.awaitCause(quorate.ErrLost)
	first.returns <- nil
	a.runAbove(first.Token())
}

func TestNodeStaysOutWhileWorkOutlivesItsTenure(t *testing.T) {
	cluster, client := setUp(t)
	node := newNode(t, client, quorate.NodeOptions{TTL: shortTTL})
	slow, prompt := lead(t, node, "slow"), lead(t, node, "prompt")
	stuck, other := slow.nextRun(), prompt.nextRun()
	cluster.Run("session", "revoke", fmt.Sprint(groupOf(t, client, "slow").GetState().GetSession()))
	other.awaitCause(quorate.ErrLost)
	other.returns <- nil
	prompt.runAbove(other.Token())
	if view := groupOf(t, client, "slow"); view.GetContenders() != 0 {
		t.Fatalf("the node contends with nothing to run: %v", view)
	}
	slow.wantNoRun()
	stuck.returns <- nil
	slow.runAbove(stuck.Token())
}

func TestDeletedGroupStaysDeletedAndIsLedOnceItIsBack(t *testing.T) {
	cluster, client := setUp(t)
	began := time.Now()
	a := lead(t, newNode(t, client, quorate.NodeOptions{}), "g")
	first := a.nextRun()
	deleted := make(chan struct{})
	go func() {
		<-first.ctx.Done()
		first.returns <- nil
		close(deleted)
	}()
	cluster.Run("group", "delete", "g")
	receive(t, deleted)
	wantIs(t, context.Cause(first.ctx), quorate.ErrLost)
	time.Sleep(2 * time.Second)
	// This fails if the node has created it.
	cluster.Run("group", "create", "g")
	a.runAbove(first.Token())
	if time.Since(began) >= 30*time.Second {
		t.Error("only the periodic check has found the deletion")
	}
}

func TestReadinessComesBeforeTheWork(t *testing.T) {
	for _, groupHasReadiness := range []bool{true, false} {
		t.Run(fmt.Sprint("group has readiness: ", groupHasReadiness), func(t *testing.T) {
			cluster, client := setUp(t)
			if !groupHasReadiness {
				cluster.Run("group", "create", "g")
			}
			tokens, answers := make(chan uint64), make(chan error)
			ready := func(_ context.Context, token uint64) error {
				tokens <- token
				return <-answers
			}
			node := newNode(t, client, quorate.NodeOptions{})
			a := leadWith(t, node, quorate.CampaignOptions{Ready: ready}, "g")
			failed := receive(t, tokens)
			phase := groupOf(t, client, "g").GetState().GetPhase()
			if (phase == pb.Phase_PHASE_PREPARING) != groupHasReadiness {
				t.Errorf("the phase is %v", phase)
			}
			answers <- errors.New("the cache is cold")
			token := receive(t, tokens)
			a.wantNoRun()
			answers <- nil
			if got := a.nextRun().Token(); got != token || token <= failed {
				t.Errorf("tokens: %d leads, %d has failed, %d was ready", got, failed, token)
			}
		})
	}
}

func TestExitCancelsReadiness(t *testing.T) {
	_, client := setUp(t)
	began := make(chan struct{})
	ready := func(ctx context.Context, _ uint64) error {
		close(began)
		<-ctx.Done()
		return ctx.Err()
	}
	node := newNode(t, client, quorate.NodeOptions{})
	a := leadWith(t, node, quorate.CampaignOptions{Ready: ready}, "g")
	receive(t, began)
	a.cancel()
	wantIs(t, a.awaitResult(), context.Canceled)
	a.wantNoRun()
	lead(t, newNode(t, client, quorate.NodeOptions{}), "g").nextRun()
}

func TestPollsAreAnswered(t *testing.T) {
	cluster, client := setUp(t)
	cluster.Run("group", "create", "g", "--policy", "freshest", "--readiness", "true")
	_, b, first := leaderAndStandby(t, client)
	cluster.Run("group", "transfer", "g", "--to", "b", "--no-wait")
	first.awaitCause(quorate.ErrHandover)
	first.returns <- nil
	b.nextRun()
}

func TestUnhealthyNodeLosesItsGroupAndComesBack(t *testing.T) {
	_, client := setUp(t)
	var isSick atomic.Bool
	healthy := func() bool { return !isSick.Load() }
	a := lead(t, newNode(t, client, quorate.NodeOptions{TTL: shortTTL, Healthy: healthy}), "g")
	first := a.nextRun()
	isSick.Store(true)
	first.awaitCause(quorate.ErrLost)
	first.returns <- nil
	second := lead(t, newNode(t, client, quorate.NodeOptions{}), "g").nextRun()
	second.returns <- nil
	isSick.Store(false)
	a.runAbove(second.Token())
}

func TestNodesShareAndTakeOverManyGroups(t *testing.T) {
	_, client := setUp(t)
	const groups = 2500 // More than two batches.
	var leaders [groups]atomic.Int32
	var led [2]atomic.Int32
	var campaigns sync.WaitGroup
	var nodes [2]*quorate.Node
	for which := range nodes {
		nodes[which] = newNode(t, client, quorate.NodeOptions{})
		for group := range groups {
			work := func(ctx context.Context, _ *quorate.Leadership) error {
				if leaders[group].Add(1) != 1 {
					t.Errorf("group %d has two leaders", group)
				}
				led[which].Add(1)
				<-ctx.Done()
				led[which].Add(-1)
				leaders[group].Add(-1)
				return nil
			}
			campaigns.Go(func() {
				options, name := quorate.CampaignOptions{}, fmt.Sprint("g", group)
				err := nodes[which].Lead(context.Background(), options, name, work)
				if err != quorate.ErrClosed {
					t.Error(err)
				}
			})
		}
	}
	testcluster.Eventually(t, "all are led", func() bool {
		return led[0].Load()+led[1].Load() == groups
	})
	nodes[0].Close()
	testcluster.Eventually(t, "one node leads all", func() bool { return led[1].Load() == groups })
	nodes[1].Close()
	campaigns.Wait()
}

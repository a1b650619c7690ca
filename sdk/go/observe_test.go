//go:build unix

package quorate_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"testing"

	quorate "quorate.dev/sdk/go"
)

func collect(t *testing.T, leaders iter.Seq2[quorate.Leader, error]) <-chan quorate.Leader {
	seen, done := make(chan quorate.Leader, 64), make(chan error)
	go func() {
		for leader, err := range leaders {
			if err != nil {
				done <- err
			}
			seen <- leader
		}
	}()
	t.Cleanup(func() { wantIs(t, <-done, context.Canceled) })
	return seen
}

func TestObserveFollowsAGroupAcrossARestart(t *testing.T) {
	cluster, client := setUp(t)
	seen := collect(t, client.Observe(t.Context(), "g"))
	want := func(want quorate.Leader) {
		t.Helper()
		if got := receive(t, seen); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
	want(quorate.Leader{Group: "g"})
	node := newNode(t, client, quorate.NodeOptions{})
	lead(t, node, "g2").nextRun()
	options := quorate.CampaignOptions{
		Advertise: []string{"a:1"}, Metadata: map[string]string{"zone": "1"},
	}
	first := leadWith(t, node, options, "g").nextRun()
	want(quorate.Leader{
		Group: "g", Node: node.Name(), Token: first.Token(),
		Endpoints: options.Advertise, Metadata: options.Metadata,
	})
	cluster.Kill(0)
	cluster.Restart(0)
	first.returns <- nil
	want(quorate.Leader{Group: "g"})
}

func TestObservePrefix(t *testing.T) {
	_, client := setUp(t)
	node := newNode(t, client, quorate.NodeOptions{Name: "a"})
	lead(t, node, "jobs/1").nextRun()
	seen := collect(t, client.ObservePrefix(t.Context(), "jobs/"))
	lead(t, node, "other").nextRun()
	lead(t, node, "jobs/2").nextRun()
	var led []string
	for len(led) < 2 {
		if leader := receive(t, seen); leader.Node == "a" {
			led = append(led, leader.Group)
		}
	}
	if !slices.Equal(led, []string{"jobs/1", "jobs/2"}) {
		t.Errorf("got %v", led)
	}
}

func TestRouterFindsTheShardOfAKey(t *testing.T) {
	cluster, client := setUp(t)
	_, err := client.NewRouter(t.Context(), "set")
	wantCode(t, err, "unknown-group")

	cluster.Run("shards", "create", "set", "--count", "4", "--replicas", "1")
	router, err := client.NewRouter(t.Context(), "set")
	must(t, err)
	defer router.Close()
	route, ok := router.Route([]byte("user/1"))
	if !ok || route.From != 32768 || route.To != 49152 || len(router.Routes()) != 4 {
		t.Fatalf("got %+v of %+v", route, router.Routes())
	}

	cluster.Kill(0)
	if kept, _ := router.Route([]byte("user/1")); kept.Shard != route.Shard {
		t.Fatalf("without servers: %+v", kept)
	}
	changed := router.Changed()
	cluster.Restart(0)
	receive(t, changed)
	must(t, router.Err())
}

//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/testcluster"
	pb "quorate.dev/sdk/go/quoratev1"
)

// TestMain lets the test's program stand in for the store's.
func TestMain(m *testing.M) {
	if os.Getenv("STORE_TEST_NODE") != "" {
		main()
		return
	}
	m.Run()
}

// stage is a server and the store's processes.
type stage struct {
	t         *testing.T
	cluster   *testcluster.Cluster
	directory string
	nodes     map[string]*exec.Cmd
	client    *quorate.Client
	router    *quorate.Router
}

func (s *stage) spawn(name string) *exec.Cmd {
	node := exec.Command(os.Args[0], name, "zone-"+name, filepath.Join(s.directory, name))
	node.Env = append(os.Environ(), "STORE_TEST_NODE=1", "STORE_TTL_MS=2000",
		"GORACE=halt_on_error=1 atexit_sleep_ms=0",
		"STORE_JOURNAL="+filepath.Join(s.directory, "journal"),
		"QUORATE_ENDPOINTS="+strings.Join(s.cluster.Endpoints, ","))
	node.Stderr = s.t.Output()
	must(s.t, node.Start())
	s.t.Cleanup(func() { kill(node) })
	return node
}

// kill does nothing to a process that has ended.
func kill(node *exec.Cmd) {
	_ = node.Process.Kill()
	_ = node.Wait()
}

// ask returns the answer of a key's leader, or "".
func (s *stage) ask(key string, request request) string {
	route, _ := s.router.Route([]byte(key))
	if len(route.Leader.Endpoints) == 0 {
		return ""
	}
	conn, err := net.Dial("tcp", route.Leader.Endpoints[0])
	if err != nil {
		return ""
	}
	defer conn.Close()
	var answer jsontext.Value
	if newLine(conn, answerMaxBytes).ask(request, &answer) != nil {
		return ""
	}
	return string(answer)
}

func (s *stage) read(key string) (answer string) {
	testcluster.Eventually(s.t, "a leader answers", func() bool {
		answer = s.ask(key, request{Get: &get{key}})
		return strings.HasPrefix(answer, "{")
	})
	return answer
}

// settle waits until there are so many shards, each with a leader and two more members.
func (s *stage) settle(shards int) {
	s.t.Helper()
	testcluster.Eventually(s.t, fmt.Sprint(shards, " shards are whole"), func() bool {
		list, err := (*rpc.Client)(s.client).Call(s.t.Context(),
			func(ctx context.Context, server pb.QuorateClient) (*pb.ListShardsReply, error) {
				return server.ListShards(ctx, &pb.ListShardsRequest{Set: set})
			})
		must(s.t, err)
		whole := 0
		for _, shard := range list.GetShards() {
			if len(shard.GetReplicas()) == 3 && shard.GetWaitsFor() == "" {
				whole++
			}
		}
		return whole == shards && len(list.GetShards()) == whole && len(s.router.Routes()) == shards
	})
}

func (s *stage) leader() (name string) {
	testcluster.Eventually(s.t, "the first shard has a leader", func() bool {
		name = s.router.Routes()[0].Leader.Node
		return name != ""
	})
	return name
}

func TestWritesSurviveAKillAHandoverASplitAndAMerge(t *testing.T) {
	s := &stage{t: t, cluster: testcluster.Start(t, 1), directory: t.TempDir()}
	s.nodes = map[string]*exec.Cmd{}
	for _, name := range []string{"a", "b", "c"} {
		s.nodes[name] = s.spawn(name)
	}
	var err error
	s.client, err = quorate.NewClient(quorate.ClientOptions{Endpoints: s.cluster.Endpoints})
	must(t, err)
	defer s.client.Close()
	testcluster.Eventually(t, "a node has created the set", func() bool {
		s.router, err = s.client.NewRouter(t.Context(), set)
		return err == nil
	})
	defer s.router.Close()
	s.settle(12)
	equal(t, "a missing key", s.read("missing"), `{"value":null}`)

	// Each write has its own key, so that no later one hides its loss.
	var written atomic.Int64
	var isOver atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer isOver.Store(true)
	writer.Go(func() {
		for ; !isOver.Load(); time.Sleep(2 * time.Millisecond) {
			key := fmt.Sprint(written.Load())
			if s.ask(key, request{Put: &pair{key, "v" + key}}) == `"done"` {
				written.Add(1)
			}
		}
	})
	awaitWrites := func() {
		goal := written.Load() + 100
		testcluster.Eventually(t, "writes go on", func() bool { return written.Load() >= goal })
	}

	awaitWrites()
	if s.spawn("a").Wait() == nil {
		t.Error("a second process ran on the same directory")
	}
	killed := s.leader()
	kill(s.nodes[killed])
	awaitWrites()
	s.nodes[killed] = s.spawn(killed)
	s.settle(12)

	stopped := s.leader()
	must(t, s.nodes[stopped].Process.Signal(syscall.SIGTERM))
	must(t, s.nodes[stopped].Wait())
	awaitWrites()
	s.nodes[stopped] = s.spawn(stopped)
	s.settle(12)

	first := s.router.Routes()[0].Shard
	s.cluster.Run("shards", "split", first)
	s.settle(13)
	awaitWrites()
	s.cluster.Run("shards", "merge", first)
	s.settle(12)
	awaitWrites()

	for number := range written.Load() {
		key := fmt.Sprint(number)
		equal(t, "key "+key, s.read(key), `{"value":"v`+key+`"}`)
	}
	journal, err := os.ReadFile(filepath.Join(s.directory, "journal"))
	must(t, err)
	line, _, _ := bytes.Cut(journal, []byte("\n"))
	var write accepted
	must(t, json.Unmarshal(line, &write))
	equal(t, "the slot of the journal's first write", write.Slot, slotOf("0"))
}

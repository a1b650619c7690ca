//go:build unix

// Package testcluster runs real servers for tests: the program in $QUORATE, on loopback.
package testcluster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// Timeout bounds each wait of a test. It is generous, because machines may be busy.
const Timeout = 60 * time.Second

// Cluster is a set of servers that end with their test.
type Cluster struct {
	// Endpoints has the HOST:PORT of each server.
	Endpoints []string
	// ClientFlags are passed to each command of [Cluster.Run].
	ClientFlags []string

	t         testing.TB
	folder    string
	arguments [][]string
	servers   []*exec.Cmd
}

// Start starts servers with these additional flags, and returns when they listen. Clients wait
// for the election by themselves.
func Start(t testing.TB, count int, flags ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t, folder: t.TempDir(), servers: make([]*exec.Cmd, count)}
	var members []string
	for i := range count {
		name, client, peer := fmt.Sprint("s", i), FreeAddress(t), FreeAddress(t)
		c.Endpoints = append(c.Endpoints, client)
		members = append(members, name+"="+peer+"/"+client)
		c.arguments = append(c.arguments, []string{
			"server", "--name", name, "--data-dir", filepath.Join(c.folder, name),
			"--client-listen", client, "--peer-listen", peer, "--bcrypt-cost", "4",
		})
	}
	t.Cleanup(c.stop)
	for i := range count {
		c.arguments[i] = slices.Concat(c.arguments[i], flags,
			[]string{"--initial-cluster", strings.Join(members, ",")})
		c.Restart(i)
	}
	return c
}

// Restart starts a server that was killed, with its data.
func (c *Cluster) Restart(server int) {
	c.t.Helper()
	log, err := os.Create(c.logPath(server))
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	process := command(c.arguments[server]...)
	process.Stdout, process.Stderr = log, log
	if err := process.Start(); err != nil {
		c.t.Fatalf("%v: run `cargo build`, or set QUORATE", err)
	}
	c.servers[server] = process
	Eventually(c.t, "the server listens", func() bool {
		conn, err := net.Dial("tcp", c.Endpoints[server])
		return err == nil && conn.Close() == nil
	})
}

// Kill kills a server, and waits until it is gone.
func (c *Cluster) Kill(server int) {
	if process := c.servers[server]; process != nil {
		process.Process.Kill()
		process.Wait()
		c.servers[server] = nil
	}
}

// Freeze stops a server without closing its connections.
func (c *Cluster) Freeze(server int) { c.servers[server].Process.Signal(syscall.SIGSTOP) }

// Thaw lets a frozen server go on.
func (c *Cluster) Thaw(server int) { c.servers[server].Process.Signal(syscall.SIGCONT) }

// Run runs a command of the CLI against the cluster, and returns its output.
func (c *Cluster) Run(arguments ...string) string {
	c.t.Helper()
	return c.RunWithInput("", arguments...)
}

// RunWithInput is like [Cluster.Run], with a text on the standard input.
func (c *Cluster) RunWithInput(input string, arguments ...string) string {
	c.t.Helper()
	common := []string{"--endpoints", strings.Join(c.Endpoints, ","), "--timeout", Timeout.String()}
	process := command(slices.Concat(common, c.ClientFlags, arguments)...)
	var complaints strings.Builder
	process.Stdin, process.Stderr = strings.NewReader(input), &complaints
	output, err := process.Output()
	if err != nil {
		c.t.Fatalf("quorate %s: %v\n%s%s", strings.Join(arguments, " "), err, output, &complaints)
	}
	return string(output)
}

func (c *Cluster) logPath(server int) string {
	return filepath.Join(c.folder, fmt.Sprint("s", server, ".log"))
}

func (c *Cluster) stop() {
	for server := range c.servers {
		c.Kill(server)
		if log, _ := os.ReadFile(c.logPath(server)); c.t.Failed() {
			c.t.Logf("end of the log of server %d:\n%s", server, log[max(len(log)-1500, 0):])
		}
	}
}

// command runs the program without the caller's QUORATE_ variables, which are options to it.
func command(arguments ...string) *exec.Cmd {
	_, source, _, _ := runtime.Caller(0)
	built := filepath.Join(filepath.Dir(source), "../../../../target/debug/quorate")
	process := exec.Command(cmp.Or(os.Getenv("QUORATE"), built), arguments...)
	process.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "QUORATE_")
	})
	return process
}

var (
	firstPort  = rand.N(portCount)
	portsTaken atomic.Int64
)

// Ports from 10,000 to 29,999 lie below the kernel's range for outgoing connections.
const portCount = 20_000

// FreeAddress returns a free address on loopback, and never the same twice.
func FreeAddress(t testing.TB) string {
	t.Helper()
	for range 100 {
		port := 10_000 + (firstPort+int(portsTaken.Add(1)))%portCount
		if listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			listener.Close()
			return listener.Addr().String()
		}
	}
	t.Fatal("no free port")
	return ""
}

// Eventually waits for a condition that has no event.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

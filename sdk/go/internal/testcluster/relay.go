package testcluster

import (
	"net"
	"sync/atomic"
	"testing"
)

// Relay forwards TCP connections to a server, until it is cut.
type Relay struct {
	// Address is where clients connect.
	Address string

	target atomic.Pointer[string]
	epoch  atomic.Int64 // A connection carries data only in the epoch in which it began.
}

// NewRelay starts a relay that ends with the test.
func NewRelay(t testing.TB, target string) *Relay {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	relay := &Relay{Address: listener.Addr().String()}
	relay.Connect(target)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay.serve(client)
		}
	}()
	return relay
}

// Cut drops all data from now on and closes nothing, like a partition.
func (r *Relay) Cut() { r.Connect("") }

// Connect forwards new connections to this server. Earlier ones stay cut.
func (r *Relay) Connect(target string) {
	r.target.Store(&target)
	r.epoch.Add(1)
}

func (r *Relay) serve(client net.Conn) {
	defer client.Close()
	epoch, target := r.epoch.Load(), *r.target.Load()
	if target == "" {
		r.forward(client, nil, -1)
		return
	}
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	go r.forward(server, client, epoch)
	r.forward(client, server, epoch)
}

func (r *Relay) forward(from, to net.Conn, epoch int64) {
	buffer := make([]byte, 32<<10)
	for {
		count, err := from.Read(buffer)
		if r.epoch.Load() == epoch {
			if to.Write(buffer[:count]); err != nil {
				to.Close()
			}
		}
		if err != nil {
			return
		}
	}
}

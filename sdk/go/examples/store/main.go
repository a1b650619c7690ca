//go:build unix

// Store is one node of a small sharded key-value store, as an example of a database that Quorate
// runs. Start three beside `quorate dev`, each in another zone:
//
//	go run ./examples/store n1 zone-1 /tmp/store/n1
//
// Each node keeps a log for each shard, and followers pull it from the leader. Package replica does
// the rest: it says when a majority has a write, answers polls, hands over, splits, merges and
// deletes. Clients send JSON lines to the leader that a router names:
//
//	{"put":{"key":"a","value":"1"}}    "done"
//	{"get":{"key":"a"}}                {"value":"1"}
//
// A real store would sync many writes at once, compact its logs, and authenticate its peers.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/replica"
)

const (
	set   = "store"
	usage = "usage: [QUORATE_ENDPOINTS=URL,...] [STORE_TTL_MS=5000] [STORE_JOURNAL=FILE] " +
		"store NAME ZONE DIRECTORY"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(arguments []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(arguments) != 3 {
		return errors.New(usage)
	}
	name, zone, directory := arguments[0], arguments[1], arguments[2]
	ttl, err := strconv.ParseUint(cmp.Or(os.Getenv("STORE_TTL_MS"), "5000"), 10, 32)
	if err != nil {
		return fmt.Errorf("STORE_TTL_MS must be a number of milliseconds: %w", err)
	}
	storage, err := openDisk(directory)
	if err != nil {
		return err
	}
	defer storage.directory.Close()
	journal, err := openJournal(os.Getenv("STORE_JOURNAL"))
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer listener.Close()
	client, err := quorate.NewClient(quorate.ClientOptions{})
	if err != nil {
		return err
	}
	defer client.Close()
	host, err := replica.NewHost(client, storage, replica.Options[*shardLog]{
		Set:       set,
		Create:    &replica.SetSpec{Shards: 12, Spread: "zone"},
		Name:      name,
		Labels:    map[string]string{"zone": zone},
		TTL:       time.Duration(ttl) * time.Millisecond,
		Endpoints: []string{listener.Addr().String()},
		Follow:    follow,
	})
	if err != nil {
		return err
	}
	go node{host, journal}.serve(listener)
	return host.Run(ctx)
}

// The load of `cargo xtask rolling-restart`: puts, gets and leases with the client's defaults. It
// prints a line once it holds its leases, and a report in JSON when its input ends.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpoints = flag.String("endpoints", "", "the servers' URLs, separated by commas")
	workers   = flag.Int("workers", 1, "how many callers put and get")
	leases    = flag.Int("leases", 1, "how many leases to keep alive")
	ttl       = flag.Duration("ttl", time.Minute, "the leases' TTL")
	timeout   = flag.Duration("timeout", time.Minute, "the deadline of each call")
	pause     = flag.Duration("pause", 0, "a worker's pause after each put and get")
	size      = flag.Int("bytes", 1, "the size of a value")
)

type tally struct {
	lock       sync.Mutex
	Calls      int            `json:"calls"`
	Slowest    time.Duration  `json:"slowest_ns"`
	Errors     map[string]int `json:"errors"`
	LeasesLost int            `json:"leases_lost"`
}

func (t *tally) count(name string, call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	began := time.Now()
	err := call(ctx)
	t.lock.Lock()
	defer t.lock.Unlock()
	t.Calls++
	t.Slowest = max(t.Slowest, time.Since(began))
	if err != nil {
		t.Errors[name+": "+err.Error()]++
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// keep grants a lease, and counts it as lost when the client gives it up.
func keep(client *clientv3.Client, seen *tally) {
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	lease, err := client.Grant(ctx, int64(ttl.Seconds()))
	check(err)
	renewals, err := client.KeepAlive(context.Background(), lease.ID)
	check(err)
	go func() {
		for range renewals {
		}
		seen.lock.Lock()
		defer seen.lock.Unlock()
		seen.LeasesLost++
	}()
}

func work(client *clientv3.Client, key string, seen *tally, isOver *atomic.Bool) {
	value := strings.Repeat("v", *size)
	for !isOver.Load() {
		seen.count("put", func(ctx context.Context) error {
			_, err := client.Put(ctx, key, value)
			return err
		})
		seen.count("get", func(ctx context.Context) error {
			_, err := client.Get(ctx, key)
			return err
		})
		time.Sleep(*pause)
	}
}

func main() {
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   strings.Split(*endpoints, ","),
		DialTimeout: *timeout,
		Logger:      zap.NewNop(),
	})
	check(err)
	seen := &tally{Errors: map[string]int{}}
	for range *leases {
		keep(client, seen)
	}
	var isOver atomic.Bool
	var running sync.WaitGroup
	for worker := range *workers {
		running.Go(func() { work(client, fmt.Sprint("go/", worker), seen, &isOver) })
	}
	fmt.Println("running")
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
	isOver.Store(true)
	running.Wait()
	seen.lock.Lock()
	check(json.NewEncoder(os.Stdout).Encode(seen))
}

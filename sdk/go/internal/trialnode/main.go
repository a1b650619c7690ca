//go:build linux || darwin

// Command trialnode is the program that `cargo xtask sdks` judges: see docs/internals/sdks.md.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	quorate "quorate.dev/sdk/go"
)

const (
	jobTime = 50 * time.Millisecond
	checks  = 100_000
)

func main() {
	if len(os.Args) != 6 || os.Args[1] != "work" && os.Args[1] != "hold" {
		log.Fatal("usage: trialnode work|hold NAME PREFIX COUNT TTL_MS")
	}
	name, prefix, count := os.Args[2], os.Args[3], must(strconv.Atoi(os.Args[4]))
	ttl := time.Duration(must(strconv.Atoi(os.Args[5]))) * time.Millisecond
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client := must(quorate.NewClient(quorate.ClientOptions{}))
	defer client.Close()
	node := must(client.NewNode(quorate.NodeOptions{Name: name, TTL: ttl}))
	defer node.Close()

	work := doJobs
	if os.Args[1] == "hold" {
		holder := &holder{count: int64(count)}
		go holder.answerChecks()
		work = holder.hold
	}
	for number := range count {
		go func() {
			group := prefix + strconv.Itoa(number)
			err := node.Lead(context.Background(), quorate.CampaignOptions{}, group, work)
			if err != quorate.ErrClosed {
				log.Fatal(err)
			}
		}()
	}
	<-ctx.Done()
}

func doJobs(ctx context.Context, leadership *quorate.Leadership) error {
	for ctx.Err() == nil {
		record("begin", leadership)
		time.Sleep(jobTime)
		record("end", leadership)
	}
	record("stop", leadership)
	return nil
}

func record(event string, leadership *quorate.Leadership) {
	before := monotonic()
	left := leadership.TimeLeft()
	after := monotonic()
	fmt.Println(event, leadership.Group(), leadership.Token(), before, after, left.Nanoseconds())
}

func monotonic() int64 {
	var reading unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &reading); err != nil {
		log.Fatal(err)
	}
	return reading.Nano()
}

type holder struct {
	count       int64
	leading     atomic.Int64
	leaderships sync.Map // Its keys are the current ones.
}

func (h *holder) hold(ctx context.Context, leadership *quorate.Leadership) error {
	h.leaderships.Store(leadership, nil)
	if h.leading.Add(1) == h.count {
		fmt.Println("leading")
	}
	<-ctx.Done()
	h.leading.Add(-1)
	h.leaderships.Delete(leadership)
	return nil
}

func (h *holder) answerChecks() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var leadership *quorate.Leadership
		for key := range h.leaderships.Range {
			leadership = key.(*quorate.Leadership)
			break
		}
		valid, began := 0, time.Now()
		for range checks {
			if leadership != nil && leadership.Valid() {
				valid++
			}
		}
		fmt.Println("checked", valid, time.Since(began).Nanoseconds())
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

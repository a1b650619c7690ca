//go:build unix

package main

import (
	"context"
	"errors"
	"net"
	"time"

	"quorate.dev/sdk/go/replica"
)

// ackTimeout is how long a request waits for other disks.
const ackTimeout = 2 * time.Second

// node serves the shards that its host leads.
type node struct {
	host    *replica.Host[*shardLog]
	journal *journal
}

func (n node) serve(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// Out of file descriptors, for example.
			time.Sleep(100 * time.Millisecond)
		default:
			go n.converse(newLine(conn, requestMaxBytes))
		}
	}
}

// converse answers requests until the other end is gone, or sends something else.
func (n node) converse(line line) {
	defer line.Close()
	for {
		var request request
		if line.receive(&request) != nil {
			return
		}
		var answer any
		switch {
		case request.Put != nil:
			answer = n.put(*request.Put)
		case request.Get != nil:
			answer = n.get(request.Get.Key)
		case request.Pull != nil:
			answer = n.pull(request.Pull)
		}
		if answer == nil || line.send(answer) != nil {
			return
		}
	}
}

func (n node) put(put pair) any {
	slot := slotOf(put.Key)
	shard, ok := n.host.ReplicaFor(slot)
	if !ok {
		return elsewhere
	}
	before := bootTime()
	at, err := shard.Write(slot, func(log *shardLog) error { return log.put(put) })
	if errors.Is(err, replica.ErrNotLeader) {
		return elsewhere
	}
	if err != nil {
		// The disk has failed, and the host stops.
		return unknown
	}
	n.journal.note(shard, slot, at.Token, before)
	return onceAcknowledged(shard, at, done)
}

func (n node) get(key string) any {
	slot := slotOf(key)
	shard, ok := n.host.ReplicaFor(slot)
	if !ok {
		return elsewhere
	}
	var answer value
	at, err := shard.Read(slot, func(log *shardLog) {
		if found, ok := log.keys[key]; ok {
			answer.Value = &found
		}
	})
	if err != nil {
		return elsewhere
	}
	return onceAcknowledged(shard, at, answer)
}

func (n node) pull(pull *pull) any {
	shard, ok := n.host.Replica(pull.Shard)
	if !ok {
		return elsewhere
	}
	return servePull(shard, pull)
}

// onceAcknowledged returns the answer once enough copies have all that it depends on.
func onceAcknowledged(shard *replica.Replica[*shardLog], at replica.Position, answer any) any {
	ctx, cancel := context.WithTimeout(context.Background(), ackTimeout)
	defer cancel()
	if shard.AwaitAcknowledged(ctx, at) != nil {
		return unknown
	}
	return answer
}

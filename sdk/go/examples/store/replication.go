//go:build unix

package main

import (
	"context"
	"errors"
	"net"
	"time"

	"quorate.dev/sdk/go/replica"
)

// A follower asks its leader for what it lacks, which also tells the leader how far it has got.

// longPoll is how long a pull waits for new entries.
const longPoll = time.Second

// servePull answers a follower, once there is something that it lacks.
func servePull(shard *replica.Replica[*shardLog], pull *pull) any {
	version, timeout := shard.State().Version, time.After(longPoll)
	shard.NoteFollower(pull.Follower, pull.Last)
	for {
		changed := shard.Changed()
		var answer batch
		leader, err := shard.ServeFollower(func(log *shardLog) {
			answer.Entries, answer.Back = log.after(pull.Last, batchBytes)
		})
		if err != nil {
			return elsewhere
		}
		answer.Leader = leader
		// A change of the replica set waits for the follower's next pull.
		if len(answer.Entries) > 0 || answer.Back != nil || shard.State().Version != version {
			return answer
		}
		select {
		case <-changed:
		case <-timeout:
			return answer
		}
	}
}

// follow copies from a leader until ctx ends, or that leader fails to answer.
func follow(ctx context.Context, shard *replica.Replica[*shardLog], leader replica.Leader) error {
	if len(leader.Endpoints) == 0 {
		return errors.New("the leader has no address")
	}
	dialer := net.Dialer{Timeout: answerTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", leader.Endpoints[0])
	if err != nil {
		return err
	}
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	line := newLine(conn, answerMaxBytes)
	for {
		var answer batch
		next := &pull{shard.Shard(), shard.Member(), shard.State().Position}
		if err := line.ask(request{Pull: next}, &answer); err != nil {
			return err
		}
		// Between two tenures of that node, this copy may have led and left the position it named.
		if answer.Leader.Token != leader.Token {
			return replica.ErrFenced
		}
		if err := shard.Follow(answer.Leader, func(log *shardLog) error {
			if answer.Back != nil {
				return log.truncate(*answer.Back)
			}
			return log.append(answer.Entries)
		}); err != nil {
			return err
		}
	}
}

//go:build unix

package replica_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"quorate.dev/sdk/go/replica"
)

// memoryLog is a log without keys, whose followers copy its position in one piece.
type memoryLog struct {
	data, confirmed uint64
	position        replica.Position
	isClosed        bool
}

func (l *memoryLog) DataID() uint64             { return l.data }
func (l *memoryLog) Position() replica.Position { return l.position }
func (l *memoryLog) Confirmed() uint64          { return l.confirmed }

func (l *memoryLog) Begin(token uint64) error {
	l.position.Token = token
	return l.write()
}

func (l *memoryLog) StoreConfirmed(version uint64) error {
	l.confirmed = version
	return nil
}

func (l *memoryLog) Close() error {
	l.isClosed = true
	return nil
}

func (l *memoryLog) write() error {
	l.position.Offset++
	return nil
}

// memoryStorage cannot move slots.
type memoryStorage map[replica.Shard]*memoryLog

func (s memoryStorage) List() ([]replica.Shard, error) { return slices.Collect(maps.Keys(s)), nil }

func (s memoryStorage) Open(shard replica.Shard) (*memoryLog, error) {
	if s[shard] == nil {
		s[shard] = &memoryLog{data: replica.NewDataID()}
	}
	return s[shard], nil
}

func (s memoryStorage) Delete(shard replica.Shard) error {
	delete(s, shard)
	return nil
}

type (
	host  = replica.Host[*memoryLog]
	shard = replica.Replica[*memoryLog]
)

// network lets hosts of one process follow each other.
type network struct {
	hosts sync.Map
	// pause keeps all followers from copying while it is locked.
	pause sync.RWMutex
}

func (n *network) follow(ctx context.Context, follower *shard, leader replica.Leader) error {
	found, _ := n.hosts.Load(leader.Node)
	source, ok := found.(*host).Replica(follower.Shard())
	for ok && ctx.Err() == nil {
		changed := source.Changed()
		if err := n.copy(follower, source); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

func (n *network) copy(follower, source *shard) error {
	n.pause.RLock()
	defer n.pause.RUnlock()
	at, err := source.ServeFollower(func(*memoryLog) {})
	if err != nil {
		return err
	}
	err = follower.Follow(at, func(log *memoryLog) error {
		log.position = at
		return nil
	})
	if err == nil {
		source.NoteFollower(follower.Member(), at)
	}
	return err
}

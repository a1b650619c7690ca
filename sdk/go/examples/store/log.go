//go:build unix

package main

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sort"
	"strings"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/replica"
)

// entry is one line of a log. Two logs with an entry at the same position are the same up to there.
// An entry without a change begins a tenure: a follower has joined that once it has the entry.
type entry struct {
	At  replica.Position `json:"at"`
	Put *pair            `json:"put,omitzero"`
	// Clear removes the keys of these slots, before those of another shard are written.
	Clear *replica.Slots `json:"clear,omitzero"`
}

type pair struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// shardLog is one copy of a shard: a file with one entry a line, and the keys that follow from it.
// The first line is the copy's id, so the id is lost with the data.
type shardLog struct {
	file      *os.File
	data      uint64
	confirmed uint64
	entries   []entry
	// sizes[n] is the size of the file with n entries.
	sizes []int64
	keys  map[string]string
}

// openLog opens a log, or creates an empty one. It drops a last line that was cut short.
func openLog(path string) (*shardLog, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		text = fmt.Appendln(nil, replica.NewDataID())
		if err = replaceFile(confirmedPath(path), []byte("0")); err == nil {
			err = replaceFile(path, text)
		}
	}
	if err != nil {
		return nil, err
	}
	log := &shardLog{keys: map[string]string{}}
	if err := log.load(text[:bytes.LastIndexByte(text, '\n')+1]); err != nil {
		return nil, err
	}
	if text, err = os.ReadFile(confirmedPath(path)); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &log.confirmed); err != nil {
		return nil, err
	}
	if log.file, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return nil, err
	}
	// This also syncs: the last process may have died before it did.
	if err := log.cut(len(log.entries)); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return log, nil
}

func confirmedPath(path string) string { return strings.TrimSuffix(path, ".log") + ".confirmed" }

func (l *shardLog) load(text []byte) error {
	id, text, _ := bytes.Cut(text, []byte("\n"))
	if err := json.Unmarshal(id, &l.data); err != nil {
		return fmt.Errorf("line 1: %w", err)
	}
	l.sizes = []int64{int64(len(id) + 1)}
	for line := range bytes.Lines(text) {
		var next entry
		if err := json.Unmarshal(line, &next); err != nil {
			return fmt.Errorf("line %d: %w", len(l.entries)+2, err)
		}
		l.add(next, len(line))
	}
	return nil
}

func (l *shardLog) add(next entry, size int) {
	l.sizes = append(l.sizes, l.sizes[len(l.entries)]+int64(size))
	l.entries = append(l.entries, next)
	l.apply(next)
}

func (l *shardLog) apply(next entry) {
	switch {
	case next.Put != nil:
		l.keys[next.Put.Key] = next.Put.Value
	case next.Clear != nil:
		maps.DeleteFunc(l.keys, func(key, _ string) bool {
			return next.Clear.Contains(slotOf(key))
		})
	}
}

// append adds entries, and syncs them to the disk.
func (l *shardLog) append(entries []entry) error {
	if len(entries) == 0 {
		return nil
	}
	var text []byte
	for _, next := range entries {
		line, err := json.Marshal(next)
		if err != nil {
			return err
		}
		text = append(append(text, line...), '\n')
		l.add(next, len(line)+1)
	}
	if _, err := l.file.Write(text); err != nil {
		return err
	}
	return l.file.Sync()
}

// write gives entries the next positions under a token, and appends them.
func (l *shardLog) write(token uint64, entries ...entry) error {
	for i := range entries {
		entries[i].At = replica.Position{Token: token, Offset: l.Position().Offset + uint64(i) + 1}
	}
	return l.append(entries)
}

func (l *shardLog) put(put pair) error { return l.write(l.Position().Token, entry{Put: &put}) }

// takeSlots replaces the keys in these slots by those of another log.
func (l *shardLog) takeSlots(slots replica.Slots, from *shardLog) error {
	entries := []entry{{Clear: &slots}}
	for key, value := range from.keys {
		if slots.Contains(slotOf(key)) {
			entries = append(entries, entry{Put: &pair{key, value}})
		}
	}
	return l.write(l.Position().Token, entries...)
}

// countUpTo returns how many entries are at or before a position.
func (l *shardLog) countUpTo(at replica.Position) int {
	return sort.Search(len(l.entries), func(i int) bool { return l.entries[i].At.Compare(at) > 0 })
}

func (l *shardLog) positionOf(count int) replica.Position {
	if count == 0 {
		return replica.Position{}
	}
	return l.entries[count-1].At
}

// after returns the next entries for a follower at a position, up to the one that passes limit
// bytes. If this log lacks that position, it returns the one that the follower must go back to.
func (l *shardLog) after(at replica.Position, limit int64) ([]entry, *replica.Position) {
	first := l.countUpTo(at)
	if found := l.positionOf(first); found != at {
		return nil, &found
	}
	end, _ := slices.BinarySearch(l.sizes, l.sizes[first]+limit)
	return slices.Clone(l.entries[first:min(end, len(l.entries))]), nil
}

// truncate drops the entries after a position, which the leader lacks.
func (l *shardLog) truncate(last replica.Position) error {
	if err := l.cut(l.countUpTo(last)); err != nil {
		return err
	}
	clear(l.keys)
	for _, kept := range l.entries {
		l.apply(kept)
	}
	return nil
}

func (l *shardLog) cut(count int) error {
	l.entries, l.sizes = l.entries[:count], l.sizes[:count+1]
	if err := l.file.Truncate(l.sizes[count]); err != nil {
		return err
	}
	return l.file.Sync()
}

// The methods below make it a [replica.Log].

func (l *shardLog) DataID() uint64             { return l.data }
func (l *shardLog) Position() replica.Position { return l.positionOf(len(l.entries)) }
func (l *shardLog) Begin(token uint64) error   { return l.write(token, entry{}) }
func (l *shardLog) Confirmed() uint64          { return l.confirmed }
func (l *shardLog) Close() error               { return l.file.Close() }

func (l *shardLog) StoreConfirmed(version uint64) error {
	l.confirmed = version
	return replaceFile(confirmedPath(l.file.Name()), fmt.Append(nil, version))
}

func slotOf(key string) uint32 { return quorate.SlotOf([]byte(key)) }

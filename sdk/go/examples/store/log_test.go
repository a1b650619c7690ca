//go:build unix

package main

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"quorate.dev/sdk/go/replica"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s is %v, want %v", what, got, want)
	}
}

func at(token, offset uint64) replica.Position {
	return replica.Position{Token: token, Offset: offset}
}

func open(t *testing.T, path string) *shardLog {
	t.Helper()
	log, err := openLog(path)
	must(t, err)
	t.Cleanup(func() { must(t, log.Close()) })
	return log
}

func TestLogReturnsWithItsIDAndWithoutWhatWasCutShort(t *testing.T) {
	path := filepath.Join(t.TempDir(), "0.log")
	log := open(t, path)
	must(t, log.Begin(7))
	must(t, log.put(pair{"a", "1"}))
	must(t, log.put(pair{"a", "2"}))
	must(t, log.StoreConfirmed(9))
	must(t, log.truncate(at(7, 2)))
	equal(t, "the value after going back", log.keys["a"], "1")
	_, err := log.file.WriteString(`{"at":`)
	must(t, err)

	again := open(t, path)
	equal(t, "the position", again.Position(), at(7, 2))
	equal(t, "the id", again.DataID(), log.DataID())
	equal(t, "the confirmed version", again.Confirmed(), 9)
	must(t, again.put(pair{"b", "3"}))
	equal(t, "the next position", open(t, path).Position(), at(7, 3))

	must(t, os.Remove(path))
	empty := open(t, path)
	equal(t, "whether a new copy has the old id", empty.DataID() == log.DataID(), false)
	equal(t, "a new copy's confirmed version", empty.Confirmed(), 0)
}

func TestFollowerDropsWhatItsLeaderLacks(t *testing.T) {
	directory := t.TempDir()
	leader, follower := open(t, directory+"/0.log"), open(t, directory+"/1.log")
	for _, log := range []*shardLog{leader, follower} {
		must(t, log.Begin(1))
		must(t, log.put(pair{"shared", "1"}))
	}
	must(t, follower.put(pair{"lost", "1"}))
	must(t, follower.Begin(3))
	for _, token := range []uint64{2, 4} {
		must(t, leader.Begin(token))
		must(t, leader.put(pair{"kept", "1"}))
	}
	for range 10 {
		entries, back := leader.after(follower.Position(), 1)
		if back != nil {
			must(t, follower.truncate(*back))
		}
		must(t, follower.append(entries))
	}
	equal(t, "the position", follower.Position(), leader.Position())
	equal(t, "whether the keys are equal", maps.Equal(follower.keys, leader.keys), true)
}

func TestMovedSlotsReplaceOldKeys(t *testing.T) {
	directory := t.TempDir()
	from, to := open(t, directory+"/0.log"), open(t, directory+"/1.log")
	must(t, from.put(pair{"other", "1"}))
	must(t, to.put(pair{"old", "1"}))
	must(t, to.takeSlots(replica.Slots{From: slotOf("old"), To: slotOf("old") + 1}, from))
	equal(t, "the number of keys", len(to.keys), 0)
	equal(t, "the offset", to.Position().Offset, 2)
}

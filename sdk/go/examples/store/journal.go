//go:build unix

package main

import (
	"encoding/json/v2"
	"log"
	"os"

	"quorate.dev/sdk/go/internal/clock"
	"quorate.dev/sdk/go/replica"
)

// journal records each write that a node accepted, acknowledged or not. `quorate demo store` checks
// by it that no two nodes led the same keys at once. A real store needs none.
type journal struct{ file *os.File }

// accepted is one line of the journal.
type accepted struct {
	Node  string `json:"node"`
	Token uint64 `json:"token"`
	Slot  uint32 `json:"slot"`
	// Slots are those of the shard, or empty if its tenure has ended meanwhile.
	Slots replica.Slots `json:"slots"`
	// Between has the machine's boot time before and after the lease was checked.
	Between [2]int64 `json:"between"`
}

// openJournal returns nil, which records nothing, if there is no path.
func openJournal(path string) (*journal, error) {
	if path == "" {
		return nil, nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	return &journal{file}, err
}

func (j *journal) note(shard *replica.Replica[*shardLog], slot uint32, token uint64, before int64) {
	if j == nil {
		return
	}
	write := accepted{Node: shard.Member().Node, Token: token, Slot: slot}
	if state := shard.State(); state.Token == token {
		write.Slots = state.Slots
	}
	write.Between = [2]int64{before, bootTime()}
	text, err := json.Marshal(write)
	if err == nil {
		_, err = j.file.Write(append(text, '\n'))
	}
	if err != nil {
		log.Fatalf("write the journal: %v", err)
	}
}

// bootTime returns CLOCK_BOOTTIME in nanoseconds, which all processes of a machine share.
func bootTime() int64 { return int64(clock.Now()) }

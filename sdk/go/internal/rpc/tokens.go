package rpc

import (
	"fmt"
	"sync"
)

// Twice as many groups as a session can take part in.
const rememberedGroupsMax = 200_000

// Tokens remembers the fencing tokens that a client's sessions have seen, so that no later session
// leads under a lower one: rule 13 of node.proto.
type Tokens struct {
	mu      sync.Mutex
	highest uint64
	byGroup map[string]uint64
}

// Floor returns the highest token so far. Read it before opening a session.
func (t *Tokens) Floor() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.highest
}

// Admit notes a token that was given to a session with this floor, or refuses it.
func (t *Tokens) Admit(floor uint64, group string, token uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byGroup == nil || len(t.byGroup) >= rememberedGroupsMax {
		t.byGroup = map[string]uint64{}
	}
	seen := t.byGroup[group]
	// Above the floor, another session of this client has only heard of a successor sooner.
	if token < seen && seen <= floor {
		return GoneBack(token, seen)
	}
	t.highest, t.byGroup[group] = max(t.highest, token), max(seen, token)
	return nil
}

// GoneBack returns the error for a token or revision below a token that was seen before.
func GoneBack(found, seen uint64) error {
	return fmt.Errorf("the cluster's tokens have gone back from %d to %d: "+
		"restore it again with a higher --epoch", seen, found)
}

package quorate

import (
	"errors"
	"fmt"
)

// ErrStaleToken says that a newer leader has written. Do not retry.
var ErrStaleToken = errors.New("quorate: the fencing token is stale")

// Fence lets only the newest leader of a group write to a resource. Its zero value is ready.
//
// Call [Fence.Admit] and make the write under one lock. Store Highest with the data, so that the
// fence survives a restart.
type Fence struct {
	// Highest is the highest token that was admitted.
	Highest uint64
}

// Admit remembers the token of a write, or refuses it with [ErrStaleToken].
func (f *Fence) Admit(token uint64) error {
	if token < f.Highest {
		return fmt.Errorf("%w: it is %d, and %d has written", ErrStaleToken, token, f.Highest)
	}
	f.Highest = token
	return nil
}

// Package clock reads a monotonic clock that keeps running while the machine is suspended. The
// clock of package time stands still then, so a lease on it would outlast the servers' promise.
package clock

import "time"

// Now returns the time since an arbitrary moment in the past. It is positive.
func Now() time.Duration {
	return now()
}

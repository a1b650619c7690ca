//go:build linux || darwin

package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

func now() time.Duration {
	var reading unix.Timespec
	if err := unix.ClockGettime(clockID, &reading); err != nil {
		panic("quorate: cannot read the clock: " + err.Error())
	}
	return time.Duration(reading.Nano())
}

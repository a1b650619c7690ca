package clock

import "golang.org/x/sys/unix"

// This is mach_continuous_time, which counts sleep.
const clockID = unix.CLOCK_MONOTONIC_RAW

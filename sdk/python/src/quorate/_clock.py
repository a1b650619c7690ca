"""The clock of leases, in nanoseconds. It keeps running while the machine sleeps."""

import sys
import time
from functools import partial

SECOND = 1_000_000_000
MILLISECOND = 1_000_000

if sys.platform == "linux":
    now = partial(time.clock_gettime_ns, time.CLOCK_BOOTTIME)
elif sys.platform == "darwin":
    # This is mach_continuous_time. `time.monotonic` stands still during sleep.
    now = partial(time.clock_gettime_ns, time.CLOCK_MONOTONIC_RAW)
elif sys.platform == "win32":
    # This is QueryPerformanceCounter, which counts standby and hibernation.
    now = time.perf_counter_ns
else:
    raise ImportError(
        f"quorate knows no clock that runs during suspend on {sys.platform}; "
        "use Linux, macOS or Windows"
    )

package clock

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Interrupt time counts sleep and hibernation, in units of 100 ns.
var queryInterruptTime = windows.NewLazySystemDLL("kernelbase.dll").
	NewProc("QueryInterruptTimePrecise")

func now() time.Duration {
	var ticks uint64
	queryInterruptTime.Call(uintptr(unsafe.Pointer(&ticks))) // It cannot fail.
	return time.Duration(ticks) * 100
}

package quorate

import (
	"context"
	"errors"
	"time"

	"quorate.dev/sdk/go/internal/session"
)

// Work is what a leader does. It must return soon after ctx is cancelled, and leave nothing
// running. [context.Cause] tells why:
//
//   - [ErrHandover] or [ErrResigning]: begin nothing new, and finish what is in flight. The lease
//     stays valid, and the successor waits.
//   - [ErrLost]: stop at once.
//
// A loss may follow a request to finish, so give the work in flight [Leadership.Context].
type Work func(ctx context.Context, leadership *Leadership) error

// The causes with which the context of a [Work] is cancelled.
var (
	// ErrHandover says that the group is moving to another node.
	ErrHandover = errors.New("quorate: the group is being handed over")
	// ErrResigning says that the campaign's context has ended, or that its node is closing.
	ErrResigning = errors.New("quorate: the node is resigning")
	// ErrLost says that only a quarter of the TTL is left, or that the tenure is revoked or over.
	ErrLost = errors.New("quorate: the leadership is lost")
)

// Leadership is the right to lead a group, for one call of a [Work]. It is safe for concurrent use.
type Leadership struct {
	tenure *session.Tenure
	call   *call
}

// Group returns the group's name.
func (l *Leadership) Group() string { return l.tenure.Key.Group }

// Token returns the fencing token, which is higher than that of all earlier leaders. Send it with
// each write, so that the resource can refuse former leaders: see [Fence].
func (l *Leadership) Token() uint64 { return l.tenure.Token() }

// Context is cancelled when the work must stop at once, but not when it is asked to finish.
func (l *Leadership) Context() context.Context { return l.call.stopCtx }

// Valid reports whether this node leads at this moment. It reads the clock, and takes no lock.
// Check it before each action: after a pause of the process, a context is cancelled too late.
func (l *Leadership) Valid() bool { return l.TimeLeft() > 0 }

// TimeLeft returns for how long the lease is valid unless it is extended, or 0.
func (l *Leadership) TimeLeft() time.Duration {
	left := l.tenure.Left()
	if left == 0 {
		// Work that returns after this answer must count as stopped, not as done.
		l.call.stop(ErrLost)
	}
	return left
}

// call is one call of the user's code: the work, or the readiness callback.
type call struct {
	tenure    *tenure
	isWork    bool
	isLate    bool            // It has outlived its tenure, and that was logged.
	finishCtx context.Context // A child of stopCtx.
	stopCtx   context.Context
	finish    context.CancelCauseFunc
	stop      context.CancelCauseFunc
	onReturn  func() bool // May be nil.
}

func newCall(values context.Context, held *tenure) *call {
	c := &call{tenure: held, isWork: held.prepared}
	c.stopCtx, c.stop = context.WithCancelCause(context.WithoutCancel(values))
	c.finishCtx, c.finish = context.WithCancelCause(c.stopCtx)
	return c
}

// isEcho reports whether an error only repeats the cancellation of the call.
func isEcho(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, ErrHandover) ||
		errors.Is(err, ErrResigning) || errors.Is(err, ErrLost)
}

package quorate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate.dev/sdk/go/internal/lease"
	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	pauseTime = time.Second
	// Work that delays the end of its campaign for this long is logged.
	slowExit = 10 * time.Second
)

var (
	errLeaseShort = fmt.Errorf("%w: the lease is running out", ErrLost)
	errRevoked    = fmt.Errorf("%w: the tenure is revoked", ErrLost)
	errTenureOver = fmt.Errorf("%w: the tenure is over", ErrLost)
)

// campaign is a node's wish to lead one group, by the table in docs/internals/sdks.md.
//
// The node's lock guards it. Change its state and then call reconcile, which derives all requests
// and signals from that. Only the goroutine of Lead calls user code, so calls never overlap.
type campaign struct {
	node  *Node
	group string
	entry *pb.ContendEntry
	ready func(context.Context, uint64) error
	wake  chan struct{} // Wakes the goroutine of Lead.

	tenure *tenure // Nil once it is released, failed or lost.
	call   *call   // It may outlive its tenure.
	ended  bool
	result error

	contention
}

// contention is what a campaign has asked of the servers.
type contention struct {
	candidacy   candidacy
	paused      bool   // It stays out of the group for a while.
	hasJoined   bool   // It has contended, so an unknown group was deleted.
	isOrphaned  bool   // It has warned of that.
	requests    uint64 // Counts changes of the candidacy, to recognize outdated answers.
	unconfirmed int    // Withdrawals and releases that are on the way.
}

type candidacy int

const (
	absent candidacy = iota
	asking
	contending
)

type tenure struct {
	handle   *session.Tenure
	phase    phase
	prepared bool // The readiness callback has succeeded, or there is none.
}

type phase int

const (
	elected phase = iota
	reportedReady
	active
	draining
	revoked
)

func (c *campaign) onEvent(event session.Event) {
	isCurrent := c.tenure != nil && c.tenure.handle == event.Tenure
	switch {
	case event.Kind == lease.Elected, event.Kind == lease.Activated:
		if !isCurrent {
			c.tenure = &tenure{handle: event.Tenure, prepared: c.ready == nil}
			c.hasJoined = true
		}
		if event.Kind == lease.Activated {
			c.tenure.phase = active
		}
	case event.Kind == lease.Lost:
		if isCurrent {
			c.tenure = nil
		}
		// A deletion ends a tenure with its release, and a Standing names no cause.
		switch event.Cause {
		case pb.Cause_CAUSE_DELETED, pb.Cause_CAUSE_RELEASED, pb.Cause_CAUSE_UNSPECIFIED:
			c.contendAgain()
		}
	case event.Kind == lease.Revoked && !isCurrent:
		event.Tenure.Release(nil)
	case event.Kind == lease.Revoked:
		c.tenure.phase = revoked
	case event.Kind == lease.Draining && isCurrent && c.tenure.phase == active:
		c.tenure.phase = draining
	case event.Kind == lease.Continue && isCurrent && c.tenure.phase == draining:
		c.tenure.phase = active
		c.warn("a handover has ended before the work returned: see the group's --handover-deadline")
	}
	c.reconcile()
}

// end ends the campaign with this result, unless it has one.
func (c *campaign) end(result error) {
	if !c.ended {
		c.ended, c.result = true, result
		c.reconcile()
		if awaited := c.call; awaited != nil {
			timer := time.AfterFunc(slowExit, func() { c.warn("waiting for the work to return") })
			awaited.onReturn = timer.Stop
		}
	}
}

// warn logs on another goroutine, because a logger may block and the caller has the node's lock.
func (c *campaign) warn(message string) {
	go c.node.client.Logger().Warn("quorate: "+message, "group", c.group)
}

func (c *campaign) reconcile() {
	// The withdrawal comes before the release, so that the node is not elected again.
	c.updateCandidacy()
	if c.call != nil {
		c.signalCall()
	}
	if c.tenure != nil && (c.call == nil || c.call.tenure != c.tenure) {
		c.settleTenure()
	}
	if c.ended || c.isCallDue() {
		c.wakeUp()
	}
}

func (c *campaign) wakeUp() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// wantsToLead is false while a call outlives its tenure: the node would have nothing to run.
func (c *campaign) wantsToLead() bool {
	return !c.ended && !c.paused && (c.call == nil || c.call.tenure == c.tenure)
}

func (c *campaign) isCallDue() bool {
	held := c.tenure
	if held == nil || c.call != nil || !c.wantsToLead() {
		return false
	}
	mayAct := held.phase == active && c.node.watchdog.hasTime && held.handle.Left() > 0
	return mayAct || held.phase == elected && !held.prepared
}

func (c *campaign) signalCall() {
	switch held := c.call.tenure; {
	case held != c.tenure:
		if c.node.session != nil && !c.call.isLate {
			c.call.isLate = true
			c.warn("not contending until the code of an earlier tenure has returned")
		}
		c.call.stop(errTenureOver)
	case held.phase == revoked:
		c.call.stop(errRevoked)
	case c.call.isWork && !c.node.watchdog.hasTime:
		c.call.stop(errLeaseShort)
	case c.ended:
		c.call.finish(ErrResigning)
	case held.phase == draining:
		c.call.finish(ErrHandover)
	}
}

// settleTenure reports on a tenure in which no user code runs.
func (c *campaign) settleTenure() {
	switch held := c.tenure; {
	case held.phase == reportedReady:
		// Its activation or its end is on the way.
	case held.phase == draining, held.phase == revoked, !c.wantsToLead():
		c.giveUp()
	case held.phase == elected && held.prepared:
		held.phase = reportedReady
		held.handle.Ready(0)
	}
}

func (c *campaign) giveUp() {
	if c.tenure.phase == elected {
		c.tenure.handle.Fail()
	} else {
		c.tenure.handle.Release(c.expectConfirmation())
	}
	c.tenure = nil
}

// expectConfirmation returns the callback of a request that Lead waits for before it returns.
func (c *campaign) expectConfirmation() session.Done {
	c.unconfirmed++
	return func(error) {
		c.node.locked(func() { c.unconfirmed-- })
		c.wakeUp()
	}
}

func (c *campaign) updateCandidacy() {
	switch wants := c.wantsToLead(); {
	case c.node.session == nil:
	case wants && c.candidacy == absent:
		c.contend()
	case !wants && c.candidacy != absent:
		c.candidacy = absent
		c.requests++
		c.node.session.Withdraw(c.group, c.expectConfirmation())
	}
}

// contendAgain finds out whether the group still exists, and whether the node may still lead it.
func (c *campaign) contendAgain() {
	if c.candidacy != absent && c.tenure == nil && c.wantsToLead() {
		c.contend()
	}
}

func (c *campaign) contend() {
	c.candidacy = asking
	c.requests++
	request := c.requests
	c.node.session.Contend(c.entry, func(err error) {
		c.node.locked(func() {
			if request == c.requests {
				c.onContended(err)
			}
		})
	})
}

func (c *campaign) onContended(err error) {
	switch code := rpc.Code(err); {
	case err == nil:
		c.candidacy, c.hasJoined, c.isOrphaned = contending, true, false
	case errors.Is(err, session.ErrOver), code == "session-revoked":
		// The next session contends again.
	case code == "unknown-group" && c.hasJoined:
		// Creating it would drop the rules that it had.
		if !c.isOrphaned {
			c.warn("the group was deleted; waiting until it is created again")
		}
		c.isOrphaned = true
		c.pause()
	case code == "unknown-group":
		c.candidacy, c.paused = absent, true
		c.node.create(c)
	case code == "group-deleting", rpc.IsTransient(err):
		c.pause()
	default:
		c.end(fmt.Errorf("quorate: contending for %q: %w", c.group, err))
	}
	c.reconcile()
}

func (c *campaign) pause() {
	c.paused = true
	time.AfterFunc(pauseTime, func() { c.node.locked(c.unpause) })
}

func (c *campaign) unpause() {
	c.paused = false
	c.reconcile()
}

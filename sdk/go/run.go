package quorate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

// CampaignOptions says how a node contends for one group.
type CampaignOptions struct {
	// Priority ranks the contenders. Higher is preferred.
	Priority int32
	// Advertise and Metadata tell observers how to reach this node while it leads.
	Advertise []string
	Metadata  map[string]string
	// Ready is called once in each tenure, before the work. An error passes the group to another
	// contender. It must return soon after ctx is cancelled.
	Ready func(ctx context.Context, token uint64) error
}

// Lead campaigns for a group, and calls work on this goroutine whenever the node leads it. It
// creates the group if necessary, and campaigns again after a handover or a loss. To lead many
// groups, call it from one goroutine for each.
//
// It resigns and returns when:
//
//   - work returns before its context is cancelled: with the result of work;
//   - ctx ends or the node is closed, and work has finished: with the error of ctx or [ErrClosed],
//     unless work has failed while it finished;
//   - the servers refuse the node or the campaign: with an [*Error].
//
// It also resigns if work panics. While no server answers, it keeps trying, and logs why.
func (n *Node) Lead(ctx context.Context, options CampaignOptions, group string, work Work) error {
	c, err := n.join(options, group, work)
	if err != nil {
		return err
	}
	defer n.leading.Done()
	defer c.leave()
	defer context.AfterFunc(ctx, func() { c.endWith(ctx) })()
	for {
		// AfterFunc may be late, and no work may begin once ctx has ended.
		c.endWith(ctx)
		next, ended, err := c.beginCall(ctx)
		switch {
		case ended:
			return err
		case next == nil:
			<-c.wake
		case next.isWork:
			c.runWork(next, work)
		default:
			c.runReady(next)
		}
	}
}

// join registers a campaign. It contends at its first beginCall.
func (n *Node) join(options CampaignOptions, group string, work Work) (*campaign, error) {
	entry := &pb.ContendEntry{
		Group: group, Priority: options.Priority,
		Configuration: &pb.ProposedConfiguration{
			Endpoints: slices.Clone(options.Advertise), Metadata: maps.Clone(options.Metadata),
		},
	}
	err := cmp.Or(session.CheckName("group", group),
		session.CheckSize("Advertise and Metadata", entry.Configuration))
	if err != nil {
		return nil, fmt.Errorf("quorate: %w", err)
	}
	if work == nil {
		return nil, errors.New("quorate: work is nil")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return nil, n.err
	}
	if n.campaigns[group] != nil {
		return nil, fmt.Errorf("quorate: the node campaigns for %q already: use another", group)
	}
	c := &campaign{
		node: n, group: group, entry: entry, ready: options.Ready, wake: make(chan struct{}, 1),
	}
	n.campaigns[group] = c
	n.leading.Add(1)
	return c, nil
}

func (c *campaign) endWith(ctx context.Context) {
	if err := ctx.Err(); err != nil {
		c.node.locked(func() { c.end(err) })
	}
}

// beginCall returns the call that is due, if any, or the result of a campaign that has ended.
func (c *campaign) beginCall(values context.Context) (next *call, ended bool, result error) {
	n := c.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.ended {
		return nil, true, c.result
	}
	c.updateCandidacy()
	if c.isCallDue() {
		c.call = newCall(values, c.tenure)
		n.watchdog.calls++
		// This arms the watchdog, or finds that the lease has run short since its last check.
		if n.checkLease(); c.call.finishCtx.Err() != nil {
			c.endCall()
		}
	}
	return c.call, false, nil
}

// endCall forgets the running call, and reports whether it had been asked to return.
func (c *campaign) endCall() (wasAsked bool) {
	wasAsked = c.call.finishCtx.Err() != nil
	c.call.stop(context.Canceled)
	if c.call.onReturn != nil {
		c.call.onReturn()
	}
	c.call = nil
	c.node.watchdog.calls--
	return wasAsked
}

func (c *campaign) runWork(current *call, work Work) {
	log, handle := c.node.client.Logger(), current.tenure.handle
	log.Debug("quorate: leading", "group", c.group, "token", handle.Token())
	err := work(current.finishCtx, &Leadership{tenure: handle, call: current})
	// After a pause of the process, a resource may refuse the token before the watchdog has run.
	if handle.Left() == 0 {
		current.stop(ErrLost)
	}
	cause, hasFailed := context.Cause(current.stopCtx), err != nil && !isEcho(err)
	isReturned := true
	c.node.locked(func() {
		switch wasAsked := c.endCall(); {
		case !wasAsked:
			c.end(err)
		case c.ended && hasFailed && cause == nil:
			c.result = err
		default:
			isReturned = false
		}
		c.reconcile()
	})
	if errors.Is(cause, errRevoked) {
		log.Warn("quorate: the work was stopped", "group", c.group, "cause", cause)
	}
	if hasFailed && !isReturned {
		log.Warn("quorate: the work failed after it was cancelled", "group", c.group, "error", err)
	}
}

func (c *campaign) runReady(current *call) {
	held := current.tenure
	err := c.ready(current.finishCtx, held.handle.Token())
	hasFailed := false
	c.node.locked(func() {
		wasAsked := c.endCall()
		if held != c.tenure && !c.ended {
			c.warn("Ready has outlived its tenure: see the group's --prepare-deadline")
		}
		held.prepared, hasFailed = err == nil, err != nil && !wasAsked
		switch {
		case hasFailed && held.phase == elected:
			c.giveUp()
		case hasFailed:
			// The servers know no failure of an active tenure, and would elect this node again.
			c.pause()
		}
		c.reconcile()
	})
	if hasFailed {
		c.node.client.Logger().Warn("quorate: not ready to lead", "group", c.group, "error", err)
	}
}

// leave resigns, waits a while for the servers to confirm that, and removes the campaign.
func (c *campaign) leave() {
	n := c.node
	var patience time.Duration
	n.locked(func() {
		if c.call != nil { // It has panicked, or called runtime.Goexit.
			c.endCall()
		}
		c.ended = true
		if c.reconcile(); n.session != nil {
			patience = n.session.Patience()
		}
	})
	timeout := time.After(patience)
	for isLate := false; !c.remove(isLate); {
		select {
		case <-c.wake:
		case <-timeout:
			isLate = true
		}
	}
}

func (c *campaign) remove(isLate bool) bool {
	c.node.mu.Lock()
	defer c.node.mu.Unlock()
	if c.unconfirmed > 0 && !isLate {
		return false
	}
	delete(c.node.campaigns, c.group)
	return true
}

package quorate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"quorate.dev/sdk/go/internal/lease"
	"quorate.dev/sdk/go/internal/rpc"
	"quorate.dev/sdk/go/internal/session"
)

const (
	// Timers stand still during a suspend, so the lease is read at least this often.
	leaseCheckInterval = 100 * time.Millisecond
	// A standby may miss a deletion, and hears of no lost role, so it asks this often.
	recontendInterval = 30 * time.Second
	healthInterval    = 100 * time.Millisecond
)

// ErrClosed is the result of the campaigns of a closed [Node].
var ErrClosed = errors.New("quorate: the node is closed")

// NodeOptions describes a process to the cluster.
type NodeOptions struct {
	// Name is unique among live nodes. The default is the host's name with a random suffix.
	Name string
	// Labels can be required or preferred by groups.
	Labels map[string]string
	// TTL is how long the node keeps its groups after it has died. The default is 5 s.
	TTL time.Duration
	// Healthy is asked before each keep-alive. While it returns false or blocks, the node sends
	// none, so it loses its groups within the TTL.
	Healthy func() bool
}

// Node campaigns for any number of groups over one session, and replaces a session that is lost.
// It is safe for concurrent use.
type Node struct {
	client  *rpc.Client
	options session.Options
	ctx     context.Context // Ends when the node needs no more sessions.
	cancel  context.CancelFunc
	leading sync.WaitGroup // The calls of Lead.

	// mu also guards the campaigns. Nothing that may block runs under it, not even a logger,
	// because the watchdog needs it.
	mu        sync.Mutex
	err       error            // Why the node has ended.
	session   *session.Session // Nil between sessions.
	campaigns map[string]*campaign
	missing   []*campaign // Their groups are being created.
	watchdog  watchdog
}

// watchdog stops all work before the lease ends.
type watchdog struct {
	timer   *time.Timer
	calls   int  // How many calls of user code are running.
	hasTime bool // More than a quarter of the TTL was left at the last check.
}

// NewNode checks the options, and opens a session in the background. Close the node in the end.
func (c *Client) NewNode(options NodeOptions) (*Node, error) {
	checked, err := session.NewOptions(options.Name, options.Labels, options.TTL, options.Healthy)
	if err != nil {
		return nil, fmt.Errorf("quorate: %w", err)
	}
	n := &Node{client: c.rpc(), options: checked, campaigns: map[string]*campaign{}}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.watchdog.timer = time.AfterFunc(leaseCheckInterval, func() { n.locked(n.checkLease) })
	go n.serve()
	go n.recontend()
	return n, nil
}

// Name returns the node's name.
func (n *Node) Name() string { return n.options.Node.GetName() }

// Close asks all work to finish, waits for it, and resigns everywhere. So work must not call it.
func (n *Node) Close() {
	n.end(ErrClosed)
	n.leading.Wait()
	n.cancel()
	var last *session.Session
	n.locked(func() { last = n.session })
	if last != nil {
		last.Close()
	}
}

func (n *Node) locked(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

// end ends all campaigns, and refuses new ones.
func (n *Node) end(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err == nil {
		n.err = err
		for _, c := range n.campaigns {
			c.end(err)
		}
	}
}

// serve runs one session after another.
func (n *Node) serve() {
	defer n.cancel()
	for n.awaitHealth() {
		opened, err := session.Open(n.ctx, n.client, n.options)
		if err == nil {
			err = n.serveSession(opened)
		}
		if !errors.Is(err, session.ErrOver) {
			n.end(fmt.Errorf("quorate: %w", err))
			return
		}
		if n.ctx.Err() == nil {
			n.client.Logger().Warn("quorate: replacing a lost session", "node", n.Name())
		}
	}
}

func (n *Node) awaitHealth() bool {
	for isFirst := true; n.ctx.Err() == nil; isFirst = false {
		if n.options.Healthy() {
			return true
		}
		if isFirst {
			n.client.Logger().Warn("quorate: unhealthy, so not contending", "node", n.Name())
		}
		time.Sleep(healthInterval)
	}
	return false
}

// serveSession passes a session's events to the campaigns, and returns why it has ended.
func (n *Node) serveSession(opened *session.Session) error {
	defer opened.Close()
	n.locked(func() { n.setSession(opened) })
	defer n.locked(func() { n.setSession(nil) })
	// Close may have looked for the session before it was set.
	if n.ctx.Err() != nil {
		return session.ErrOver
	}
	for event := range opened.Events() {
		n.locked(func() { n.onEvent(event) })
	}
	return opened.Err()
}

func (n *Node) setSession(current *session.Session) {
	n.session, n.watchdog.hasTime = current, false
	for _, c := range n.campaigns {
		c.tenure, c.candidacy = nil, absent
		c.requests++
		c.reconcile()
	}
}

func (n *Node) onEvent(event session.Event) {
	switch {
	case event.Kind == session.Extended:
		n.checkLease()
	case event.Kind == session.GroupDeleted:
		if c := n.campaigns[event.Key.Group]; c != nil {
			c.contendAgain()
		}
	case event.Kind == lease.Poll:
		event.Tenure.Answer(0)
	case event.Kind == lease.CatchUp:
		event.Tenure.Ready(0)
	case event.Tenure != nil:
		c := n.campaigns[event.Key.Group]
		if c == nil {
			// The election has crossed a withdrawal. A campaign that has ended gives it back.
			c = &campaign{node: n, group: event.Key.Group, ended: true}
		}
		c.onEvent(event)
	}
}

// checkLease stops all work once only a quarter of the TTL is left, and starts it again after an
// extension. It visits the campaigns only then.
func (n *Node) checkLease() {
	var margin time.Duration
	if n.session != nil {
		margin = n.session.Left() - n.session.TTL()/4
	}
	if margin > 0 && n.watchdog.calls > 0 {
		n.watchdog.timer.Reset(min(margin, leaseCheckInterval))
	}
	if hasTime := margin > 0; hasTime != n.watchdog.hasTime {
		n.watchdog.hasTime = hasTime
		if !hasTime && n.watchdog.calls > 0 {
			go n.client.Logger().Warn("quorate: the lease is running out; stopping all work")
		}
		for _, c := range n.campaigns {
			c.reconcile()
		}
	}
}

func (n *Node) recontend() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-time.After(recontendInterval):
		}
		n.locked(func() {
			for _, c := range n.campaigns {
				// During an outage, the queue of requests must not grow.
				if c.candidacy == contending {
					c.contendAgain()
				}
			}
		})
	}
}

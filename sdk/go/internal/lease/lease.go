// Package lease decides what a session may believe, and until when: rules 2 to 7 of node.proto. It
// has no clock, network or goroutines. Times are readings of the caller's clock.
package lease

import (
	"maps"
	"slices"
	"time"

	pb "quorate.dev/sdk/go/quoratev1"
)

// Bounds on unanswered keep-alives, and on answers that wait for directives. Forgetting either can
// only shorten the lease.
const (
	sentMax       = 64
	candidatesMax = 64
)

const million = 1_000_000

// Core is the belief of one session. The zero value is not usable.
//
// Pass in every message, and call [Core.Poll] after each one and at [Core.ValidUntil]. Act under a
// tenure only while [Core.Leads] is true and the time is before [Core.ValidUntil].
type Core struct {
	confirmation
	processed uint64 // No directive up to this one is missing.
	resync    bool   // A later one is missing, so nothing extends the lease.

	tenures map[Key]*tenure
	fresh   []Key // Tenures that may have become active since the last poll.

	wasValid bool // at the last poll
	over     bool
	events   []Event
}

// confirmation is the state of the keep-alives.
type confirmation struct {
	driftPPM uint32
	seq      uint64
	sent     map[uint64]time.Duration
	// Answers that wait for a directive, by its number. Higher numbers last longer.
	candidates map[uint64]time.Duration
	validUntil time.Duration
}

// tenure is the session's part in one tenure.
type tenure struct {
	part      pb.Part
	token     uint64
	successor string
	stopped   bool // Released or revoked: never believed again.
	announced bool // The owner was told that it leads.
	confirmed bool // The owner was last told that the lease is valid.
}

func (t *tenure) leads() bool {
	return !t.stopped && (t.part == pb.Part_PART_ACTIVE || t.part == pb.Part_PART_DRAINING)
}

// New returns the core of a new session. It believes nothing until a keep-alive is answered.
func New(driftPPM uint32) *Core {
	return &Core{
		driftPPM:   driftPPM,
		sent:       map[uint64]time.Duration{},
		candidates: map[uint64]time.Duration{},
		tenures:    map[Key]*tenure{},
	}
}

// WidenDrift adopts a server's bound on clock rates, if it is the widest so far.
func (c *Core) WidenDrift(ppm uint32) {
	c.driftPPM = max(c.driftPPM, ppm)
}

// KeepAliveSent numbers a keep-alive, which must be sent at now or later.
func (c *Core) KeepAliveSent(now time.Duration) uint64 {
	c.seq++
	c.sent[c.seq] = now
	if len(c.sent) > sentMax {
		deleteFirst(c.sent)
	}
	return c.seq
}

// Receive processes a message. It reports whether to act on the replica orders in it, which is the
// case for the next ReplicaDirective and for a Standing that is not outdated.
func (c *Core) Receive(down *pb.NodeDown) bool {
	if c.over {
		return false
	}
	switch message := down.Message.(type) {
	case *pb.NodeDown_KeptAlive:
		c.onKeptAlive(message.KeptAlive)
	case *pb.NodeDown_Directive:
		c.onDirective(message.Directive)
	case *pb.NodeDown_Standing:
		return c.onStanding(message.Standing)
	case *pb.NodeDown_ReplicaDirective:
		if seq := message.ReplicaDirective.GetSeq(); c.isNext(seq) {
			c.noteProcessed(seq)
			return true
		}
	case *pb.NodeDown_SessionGone:
		c.Close()
	}
	return false
}

// Release ends the belief in a tenure for good. Call it before reporting the release.
func (c *Core) Release(key Key) {
	if held := c.tenures[key]; held != nil {
		held.stopped = true
	}
}

// Close ends all belief for good. Call it before sending Close.
func (c *Core) Close() {
	if c.over {
		return
	}
	for key := range c.tenures {
		c.emit(Event{Kind: Lost, Key: key})
	}
	c.emit(Event{Kind: SessionLost})
	c.over, c.validUntil, c.tenures, c.fresh = true, 0, nil, nil
}

// ValidUntil returns the end of the lease: 0 before the first confirmation and after the session.
func (c *Core) ValidUntil() time.Duration { return c.validUntil }

// Processed returns the newest directive up to which none is missing.
func (c *Core) Processed() uint64 { return c.processed }

// Leads reports whether the session may act under the tenure while its lease is valid.
func (c *Core) Leads(key Key) bool {
	held := c.tenures[key]
	return held != nil && held.leads()
}

// TakesPart reports whether the session has any part in the tenure.
func (c *Core) TakesPart(key Key) bool { return c.tenures[key] != nil }

// Poll returns what has happened since the last call, in order.
func (c *Core) Poll(now time.Duration) []Event {
	valid := now < c.validUntil
	if valid == c.wasValid {
		for _, key := range c.fresh {
			c.announce(key, valid)
		}
	} else {
		for key := range c.tenures {
			c.announce(key, valid)
		}
	}
	events := c.events
	c.wasValid, c.fresh, c.events = valid, nil, nil
	return events
}

func (c *Core) emit(event Event) {
	c.events = append(c.events, event)
}

// announce tells the owner if its right to act under a tenure has changed.
func (c *Core) announce(key Key, valid bool) {
	held := c.tenures[key]
	if held == nil || !held.leads() || held.confirmed == valid {
		return
	}
	held.confirmed = valid
	switch {
	case !valid:
		c.emit(Event{Kind: Unconfirmed, Key: key})
	case held.announced:
		c.emit(Event{Kind: Confirmed, Key: key})
	default:
		held.announced = true
		c.emit(Event{Kind: Activated, Key: key, Token: held.token})
		if held.part == pb.Part_PART_DRAINING {
			c.emit(Event{Kind: Draining, Key: key, Successor: held.successor})
		}
	}
}

func (c *Core) onKeptAlive(answer *pb.KeptAlive) {
	sent, ok := c.sent[answer.GetSeq()]
	if !ok {
		return
	}
	delete(c.sent, answer.GetSeq())
	// A millisecond has a million nanoseconds, so this is exact.
	until := sent + time.Duration(answer.GetTtlMs()*uint64(million-min(c.driftPPM, million)))
	needs := answer.GetDirectiveSeq()
	for otherNeeds, otherUntil := range c.candidates {
		if otherNeeds <= needs && otherUntil >= until {
			return
		}
	}
	maps.DeleteFunc(c.candidates, func(otherNeeds uint64, otherUntil time.Duration) bool {
		return otherNeeds >= needs && otherUntil <= until
	})
	c.candidates[needs] = until
	if len(c.candidates) > candidatesMax {
		deleteFirst(c.candidates)
	}
	c.extend()
}

// extend applies the answers whose directives are processed. Applying one earlier could extend a
// tenure that is being revoked.
func (c *Core) extend() {
	if c.resync {
		return
	}
	for needs, until := range c.candidates {
		if needs <= c.processed {
			c.validUntil = max(c.validUntil, until)
			delete(c.candidates, needs)
		}
	}
}

// isNext reports whether a directive is the one to process, and asks for a resync after a gap.
func (c *Core) isNext(seq uint64) bool {
	if seq > c.processed+1 && !c.resync {
		c.resync = true
		c.emit(Event{Kind: NeedResync})
	}
	return seq == c.processed+1
}

func (c *Core) noteProcessed(seq uint64) {
	c.processed, c.resync = seq, false
	c.extend()
}

func deleteFirst(bySeq map[uint64]time.Duration) {
	delete(bySeq, slices.Min(slices.Collect(maps.Keys(bySeq))))
}

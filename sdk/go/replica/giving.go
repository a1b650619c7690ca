package replica

import (
	"math"
	"slices"
	"time"

	pb "quorate.dev/sdk/go/quoratev1"
)

// stallMin is the least time that the last members get to show progress.
const stallMin = 5 * time.Second

type stage int

const (
	copying stage = iota
	// All members have the keys: the leader confirms.
	copied
	// The leader serves the slots again, and never confirms this version.
	abandoned
)

// giving is a leader's wait until all members of another shard have the keys of a split or a merge
// (rule 14). The slots are unavailable meanwhile, so a minority must not prolong it.
type giving struct {
	version uint64
	stage   stage
	// The keys were copied at source, and the other shard has them all at barrier.
	source, barrier Position
	began           time.Duration
	// sum adds up the followers' offsets. A change means progress.
	sum uint64
	// It is stalled while the keys are acknowledged, and no follower gets further.
	isStalled    bool
	stalledSince time.Duration
}

// receiver returns the shard that this leader is to give slots to, or nil.
func (c *core[L]) receiver() *pb.ShardKey {
	if c.lead == nil {
		return nil
	}
	return c.assignment.GetGive().GetTo()
}

// givingStage returns how far this leader is with the split or merge of its assignment.
func (c *core[L]) givingStage() stage {
	if giving := c.currentGiving(); giving != nil {
		return giving.stage
	}
	return copying
}

func (c *core[L]) currentGiving() *giving {
	if c.lead == nil || c.lead.giving == nil || c.lead.giving.version != c.assignment.GetVersion() {
		return nil
	}
	return c.lead.giving
}

// refuseToGive keeps serving the slots of a store that cannot move them.
func (c *core[L]) refuseToGive() {
	c.lead.giving = &giving{version: c.assignment.GetVersion(), stage: abandoned}
}

// give writes the keys of the given slots to the receiver once, and notes when all its members have
// them. Also call it about once a second, so that it can give up on a member that hangs.
func (c *core[L]) give(receiver *core[L], mover SlotMover[L], now time.Duration) error {
	order := c.assignment.GetGive()
	if c.receiver() == nil || receiver.lead == nil || receiver.token() != order.GetToken() {
		return nil
	}
	if c.currentGiving() == nil {
		// A merge deletes this copy, so the receiver's must show a restored cluster that the merge
		// happened.
		if err := receiver.storeVersion(c.assignment.GetVersion()); err != nil {
			return err
		}
		receiver.filled = order.GetToken()
		if err := mover.MoveSlots(slotsOf(order.GetSlots()), c.log, receiver.log); err != nil {
			return err
		}
		c.lead.giving = &giving{
			version: c.assignment.GetVersion(),
			source:  Position{c.token(), c.log.Position().Offset},
			barrier: Position{receiver.token(), receiver.log.Position().Offset},
			began:   now,
			// Unlike any sum, so that the time of the leader's own copying is no stall.
			sum: math.MaxUint64,
		}
	}
	giving := c.lead.giving
	// The receiver must not keep a write that this shard may still lose.
	isAcknowledged := receiver.acknowledged().Compare(giving.barrier) >= 0 &&
		c.acknowledged().Compare(giving.source) >= 0
	set := receiver.assignment.GetSet()
	if giving.advance(now, isAcknowledged, receiver.joinedOffsets(set), len(receiver.others(set))) {
		c.hasProgressed = true
	}
	return nil
}

// advance takes the offsets of those of the receiver's followers that have joined it, and reports
// whether the copying has got further.
func (g *giving) advance(now time.Duration, isAcknowledged bool, joined []uint64, all int) bool {
	if g.stage != copying {
		return false
	}
	before := g.sum
	g.sum = 0
	for _, offset := range joined {
		g.sum += min(offset, g.barrier.Offset)
	}
	lacksKeys := func(offset uint64) bool { return offset < g.barrier.Offset }
	switch {
	case isAcknowledged && len(joined) == all && !slices.ContainsFunc(joined, lacksKeys):
		g.stage = copied
	case g.sum != before || !isAcknowledged:
		g.isStalled = false
	case !g.isStalled:
		g.isStalled, g.stalledSince = true, now
	// A store that copies in one piece shows no progress, so allow the same time again.
	case now-g.stalledSince >= max(g.stalledSince-g.began, stallMin):
		g.stage = abandoned
	}
	return g.sum != before
}

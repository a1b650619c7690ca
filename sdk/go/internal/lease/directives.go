package lease

import pb "quorate.dev/sdk/go/quoratev1"

func (c *Core) onDirective(directive *pb.Directive) {
	key, seq := KeyOf(directive.GetTenure()), directive.GetSeq()
	// Stopping early is always safe, so a revocation does not wait for missing directives.
	if directive.GetRevoke() != nil && seq > c.processed {
		c.revoke(key)
	}
	if c.isNext(seq) {
		c.process(key, directive)
		c.noteProcessed(seq)
	}
}

func (c *Core) process(key Key, directive *pb.Directive) {
	held := c.tenures[key]
	switch kind := directive.Kind.(type) {
	case *pb.Directive_Poll:
		c.begin(key, pb.Part_PART_POLLED, kind.Poll.GetToken())
		c.emit(Event{Kind: Poll, Key: key, Token: kind.Poll.GetToken(), ShardID: kind.Poll.ShardId})
	case *pb.Directive_Prepare:
		c.begin(key, pb.Part_PART_PREPARING, kind.Prepare.GetToken())
		c.emit(Event{Kind: Elected, Key: key, Token: kind.Prepare.GetToken()})
	case *pb.Directive_Activate:
		c.begin(key, pb.Part_PART_ACTIVE, kind.Activate.GetToken())
		c.fresh = append(c.fresh, key)
	case *pb.Directive_CatchUp:
		c.begin(key, pb.Part_PART_SUCCESSOR, 0)
		c.emit(Event{Kind: CatchUp, Key: key})
	case *pb.Directive_StandBy:
		delete(c.tenures, key)
		c.emit(Event{Kind: StandBy, Key: key})
	case *pb.Directive_Drain:
		if held != nil {
			held.part, held.successor = pb.Part_PART_DRAINING, kind.Drain.GetSuccessor()
			if held.announced {
				c.emit(Event{Kind: Draining, Key: key, Successor: held.successor})
			}
		}
	case *pb.Directive_Continue:
		if held != nil {
			held.part = pb.Part_PART_ACTIVE
			if held.announced {
				c.emit(Event{Kind: Continue, Key: key})
			}
		}
	case *pb.Directive_Revoke:
		if held != nil {
			held.part = pb.Part_PART_REVOKING
		}
	case *pb.Directive_Ended:
		delete(c.tenures, key)
		c.emit(Event{Kind: Lost, Key: key, Cause: kind.Ended.GetCause()})
	}
}

// begin gives the session a new part in a tenure. A stopped tenure stays stopped.
func (c *Core) begin(key Key, part pb.Part, token uint64) {
	before := c.tenures[key]
	c.tenures[key] = &tenure{part: part, token: token, stopped: before != nil && before.stopped}
}

func (c *Core) revoke(key Key) {
	if held := c.tenures[key]; held != nil && !held.stopped {
		held.stopped = true
		c.emit(Event{Kind: Revoked, Key: key})
	}
}

// onStanding replaces all tenures, unless the list comes from a server that lags.
func (c *Core) onStanding(standing *pb.Standing) bool {
	if standing.GetDirectiveSeq() < c.processed {
		return false
	}
	before := c.tenures
	c.tenures = make(map[Key]*tenure, len(standing.GetTenures()))
	for _, listed := range standing.GetTenures() {
		key := KeyOf(listed.GetTenure())
		var known tenure
		if held := before[key]; held != nil {
			known = *held
		}
		delete(before, key)
		c.adopt(key, listed, known)
	}
	for key := range before {
		c.emit(Event{Kind: Lost, Key: key})
	}
	c.noteProcessed(standing.GetDirectiveSeq())
	return true
}

// adopt takes over one tenure of a Standing, and announces what is new about it.
func (c *Core) adopt(key Key, listed *pb.StandingTenure, known tenure) {
	held := &tenure{
		part:      listed.GetPart(),
		token:     listed.GetToken(),
		successor: listed.GetSuccessor(),
		stopped:   known.stopped,
		announced: known.announced,
		confirmed: known.confirmed,
	}
	c.tenures[key] = held
	c.fresh = append(c.fresh, key)
	if held.part == known.part {
		return
	}
	switch held.part {
	case pb.Part_PART_POLLED:
		c.emit(Event{Kind: Poll, Key: key, Token: held.token, ShardID: listed.ShardId})
	case pb.Part_PART_PREPARING:
		c.emit(Event{Kind: Elected, Key: key, Token: held.token})
	case pb.Part_PART_ACTIVE:
		if held.announced && known.part == pb.Part_PART_DRAINING {
			c.emit(Event{Kind: Continue, Key: key})
		}
	case pb.Part_PART_DRAINING:
		if held.announced {
			c.emit(Event{Kind: Draining, Key: key, Successor: held.successor})
		}
	case pb.Part_PART_REVOKING:
		c.revoke(key)
	case pb.Part_PART_SUCCESSOR:
		c.emit(Event{Kind: CatchUp, Key: key})
	}
}

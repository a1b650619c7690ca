package replica

import (
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate.dev/sdk/go/quoratev1"
)

// core keeps the rules of replica.proto for one copy. It has no clock, network or lock, and leaves
// out the lease: check that before a read or a write.
//
// Pass in each assignment, poll and handover in the order of the session's directives, and each
// follower's position. After any call, send what nextReport returns. While receiver names a shard,
// also call give after each call to either copy.
//
// The fence never falls, and no write of a lower token enters the log. While the copy leads, its
// position has the leader's token, which is the fence.
type core[L Log] struct {
	member     Member
	log        L
	assignment *pb.Assignment // nil between sessions
	fence      uint64
	lead       *lead
	// The last tokens under which this copy stopped leading for good, and took slots over.
	stopped, filled uint64
	handover        *handover
	hasProgressed   bool
	isCaughtUp      bool
	reported        reported
}

// lead is what a leader keeps in memory.
type lead struct {
	token uint64
	// offsets has the durable offsets of the copies that have joined this tenure.
	offsets    map[Member]uint64
	transition *transition
	giving     *giving
	followers  lagWatch
}

// transition is how far a leader is with one change of members (rule 13).
type transition struct {
	version uint64
	// heard has the followers that have shown since the proposal that they live.
	heard map[Member]bool
	// Once isJoint, the new members must reach barrier, and both sets acknowledge later writes.
	isJoint bool
	barrier uint64
}

type handover struct {
	token     uint64
	successor string
}

// reported has the reports that were made since the last assignment.
type reported struct{ stand, loaded, confirm bool }

func newCore[L Log](node string, log L) *core[L] {
	return &core[L]{member: Member{node, log.DataID()}, log: log}
}

// assign takes a new assignment, and joins this node's tenure if it names one.
func (c *core[L]) assign(assignment *pb.Assignment) error {
	leader := assignment.GetLeader()
	if !proto.Equal(leader, c.assignment.GetLeader()) {
		c.isCaughtUp = false
	}
	c.fence = max(c.fence, leader.GetToken())
	c.assignment, c.reported = assignment, reported{}
	isOwn := leader.GetNode() == c.member.Node &&
		leader.GetToken() == c.fence &&
		leader.GetToken() > c.stopped &&
		hasMember(assignment.GetSet(), c.member)
	switch {
	case !isOwn:
		c.lead = nil
	case c.token() != leader.GetToken():
		return c.begin(leader.GetToken())
	case c.lead.transition != nil && c.lead.transition.version != assignment.GetVersion():
		c.lead.transition = nil
	}
	return nil
}

func (c *core[L]) begin(token uint64) error {
	c.lead = nil
	if c.log.Position().Token < token {
		if err := c.log.Begin(token); err != nil {
			return err
		}
	}
	c.lead = &lead{token: token, offsets: map[Member]uint64{}}
	return nil
}

// unassign stops leading and following. The data stays.
func (c *core[L]) unassign() {
	c.assignment, c.lead, c.isCaughtUp = nil, nil, false
}

// poll fences out earlier leaders, and returns the answer without its tenure.
func (c *core[L]) poll(token uint64) *pb.AnswerReport {
	c.fence = max(c.fence, token)
	if c.token() < token {
		c.lead = nil
	}
	return &pb.AnswerReport{
		Position:  c.log.Position().proto(),
		Data:      c.member.Data,
		Confirmed: c.log.Confirmed(),
	}
}

// source returns the leader to copy from, or nil.
func (c *core[L]) source() *pb.ShardLeader {
	leader := c.assignment.GetLeader()
	if c.assignment.GetRole() == pb.ReplicaRole_REPLICA_ROLE_WAITING ||
		leader.GetNode() == c.member.Node || leader.GetToken() != c.fence {
		return nil
	}
	return leader
}

// follow lets store change the log as the leader at this position says, if it is the source.
func (c *core[L]) follow(leader Position, store func(L) error) (bool, error) {
	if source := c.source(); source == nil || source.GetToken() != leader.Token {
		return false, nil
	}
	if err := store(c.log); err != nil {
		return false, err
	}
	position := c.log.Position()
	c.hasProgressed = true
	if position.Token == leader.Token && position.Offset >= leader.Offset {
		c.isCaughtUp = true
	}
	return true, nil
}

// token returns the token under which this copy leads, or 0.
func (c *core[L]) token() uint64 {
	if c.lead == nil {
		return 0
	}
	return c.lead.token
}

// serves reports whether this copy may serve a slot, as long as its lease holds.
func (c *core[L]) serves(slot uint32) bool {
	isGiven := slotsOf(c.assignment.GetGive().GetSlots()).Contains(slot)
	return c.lead != nil &&
		slotsOf(c.assignment.GetSlots()).Contains(slot) &&
		(!isGiven || c.givingStage() == abandoned) &&
		!c.assignment.GetIsForming() &&
		!c.isDraining()
}

// write lets store write to a slot, if this copy serves it.
func (c *core[L]) write(slot uint32, store func(L) error) (bool, error) {
	if !c.serves(slot) {
		return false, nil
	}
	return true, store(c.log)
}

// removeGarbage lets remove delete all keys outside the given slots, if this copy may (rule 16).
func (c *core[L]) removeGarbage(remove func(L, Slots) error) (bool, error) {
	// Keys that a merge brought look like garbage until the next assignment lists their slots.
	if c.lead == nil || c.lead.token == c.filled {
		return false, nil
	}
	return true, remove(c.log, slotsOf(c.assignment.GetSlots()))
}

// noteFollower notes a follower's durable position, and that it lives. It counts only once it has
// joined this tenure.
func (c *core[L]) noteFollower(follower Member, position Position) {
	if c.lead == nil {
		return
	}
	c.lead.followers.hear(follower, position)
	if position.Token != c.lead.token {
		return
	}
	// A node has one copy: this bounds the map.
	maps.DeleteFunc(c.lead.offsets, func(known Member, _ uint64) bool {
		return known.Node == follower.Node && known != follower
	})
	c.lead.offsets[follower] = max(c.lead.offsets[follower], position.Offset)
	if c.lead.transition != nil && hasMember(c.assignment.GetMembers(), follower) {
		c.lead.transition.heard[follower] = true
	}
}

// acknowledged returns up to where this leader may acknowledge writes. It is the zero position
// until enough members have joined.
func (c *core[L]) acknowledged() Position {
	if c.lead == nil {
		return Position{}
	}
	sets := []*pb.ReplicaSet{c.assignment.GetSet()}
	if change := c.lead.transition; change != nil && change.isJoint {
		sets = append(sets, c.assignment.GetMembers())
	}
	offset := c.log.Position().Offset
	for _, set := range sets {
		reached, ok := c.reached(set, int(set.GetAcks()))
		if !ok {
			return Position{}
		}
		offset = min(offset, reached)
	}
	return Position{c.lead.token, offset}
}

// reached returns the highest offset that count other members of a set have in this tenure.
func (c *core[L]) reached(set *pb.ReplicaSet, count int) (uint64, bool) {
	if count == 0 {
		return math.MaxUint64, true
	}
	offsets := c.joinedOffsets(set)
	if len(offsets) < count {
		return 0, false
	}
	slices.Sort(offsets)
	return offsets[len(offsets)-count], true
}

// joinedOffsets returns the offsets of the other members that have joined this tenure.
func (c *core[L]) joinedOffsets(set *pb.ReplicaSet) []uint64 {
	var offsets []uint64
	for _, member := range c.others(set) {
		if offset, ok := c.lead.offsets[member]; ok {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

func (c *core[L]) others(set *pb.ReplicaSet) []Member {
	others := make([]Member, 0, len(set.GetMembers()))
	for _, member := range set.GetMembers() {
		if memberOf(member) != c.member {
			others = append(others, memberOf(member))
		}
	}
	return others
}

func hasMember(set *pb.ReplicaSet, member Member) bool {
	return slices.ContainsFunc(set.GetMembers(), func(listed *pb.SetMember) bool {
		return memberOf(listed) == member
	})
}

// drain stops serving under a token, until resume.
func (c *core[L]) drain(token uint64, successor string) { c.handover = &handover{token, successor} }

// resume serves again after a handover was declined or called off.
func (c *core[L]) resume() { c.handover = nil }

func (c *core[L]) isDraining() bool {
	return c.lead != nil && c.handover != nil && c.handover.token == c.lead.token
}

// isDrained reports whether the successor of a handover has all writes.
func (c *core[L]) isDrained() bool {
	if !c.isDraining() {
		return false
	}
	for member, offset := range c.lead.offsets {
		if member.Node == c.handover.successor && offset >= c.log.Position().Offset {
			return true
		}
	}
	return c.handover.successor == ""
}

// stop stops leading under a token for good. Call it before releasing the tenure.
func (c *core[L]) stop(token uint64) {
	c.stopped = max(c.stopped, token)
	if c.token() <= token {
		c.lead = nil
	}
}

// isPrepared reports whether the leader may confirm the pending change.
func (c *core[L]) isPrepared() bool {
	next := c.assignment.GetMembers()
	if c.lead == nil || next == nil {
		return c.assignment.GetGive() != nil && c.givingStage() == copied
	}
	if version := c.assignment.GetVersion(); c.lead.transition == nil {
		c.lead.transition = &transition{version: version, heard: map[Member]bool{}}
	}
	change := c.lead.transition
	count := min(int(next.GetAcks()), max(len(next.GetMembers())-1, 0))
	// In an idle shard, a follower that has just died still has every write.
	if len(change.heard) < count {
		return false
	}
	if !change.isJoint {
		change.isJoint, change.barrier = true, c.log.Position().Offset
	}
	reached, ok := c.reached(next, count)
	return ok && reached >= change.barrier
}

func (c *core[L]) storeVersion(version uint64) error {
	if c.log.Confirmed() >= version {
		return nil
	}
	return c.log.StoreConfirmed(version)
}

// nextReport returns the next report that is due, or nil. published is what the node stands with,
// or nil while it shuts down.
func (c *core[L]) nextReport(published *pb.ProposedConfiguration) (*pb.ReplicaReport, error) {
	if c.assignment == nil {
		return nil, nil
	}
	mayConfirm := !c.reported.confirm && c.isPrepared()
	shard, version := c.assignment.GetShard(), c.assignment.GetVersion()
	stands := c.assignment.GetStanding() == c.member.Data
	switch {
	case published != nil && !stands && !c.reported.stand:
		c.reported.stand = true
		stand := &pb.StandReport{Shard: shard, Data: c.member.Data, Configuration: published}
		return &pb.ReplicaReport{Kind: &pb.ReplicaReport_Stand{Stand: stand}}, nil
	case stands && c.isLoading() && c.isCaughtUp && !c.reported.loaded:
		c.reported.loaded = true
		return c.progress(), nil
	case mayConfirm:
		if err := c.storeVersion(version); err != nil {
			return nil, err
		}
		c.reported.confirm = true
		confirm := &pb.ConfirmReport{Shard: shard, Version: version}
		return &pb.ReplicaReport{Kind: &pb.ReplicaReport_Confirm{Confirm: confirm}}, nil
	}
	return nil, nil
}

func (c *core[L]) isLoading() bool {
	return c.assignment.GetRole() == pb.ReplicaRole_REPLICA_ROLE_LOADING
}

func (c *core[L]) progress() *pb.ReplicaReport {
	progress := &pb.ProgressReport{
		Shard:    c.assignment.GetShard(),
		Data:     c.member.Data,
		IsLoaded: c.isCaughtUp,
	}
	return &pb.ReplicaReport{Kind: &pb.ReplicaReport_Progress{Progress: progress}}
}

// takeProgress returns a report that a load, split or merge has got further, or nil. Call it every
// ten seconds.
func (c *core[L]) takeProgress() *pb.ReplicaReport {
	// If the servers refused this node, the cause may be gone.
	c.reported.stand = false
	isDue := c.hasProgressed && (c.isLoading() || c.receiver() != nil)
	c.hasProgressed = false
	if !isDue {
		return nil
	}
	return c.progress()
}

// checkFollowers returns a report about the followers that lag, or nil. Call it once a second.
func (c *core[L]) checkFollowers() *pb.ReplicaReport {
	if c.lead == nil || c.assignment.GetIsForming() {
		return nil
	}
	lag := c.lead.followers.check(c.others(c.assignment.GetSet()), c.log.Position())
	if lag == nil {
		return nil
	}
	lag.Shard, lag.Token = c.assignment.GetShard(), c.lead.token
	return &pb.ReplicaReport{Kind: &pb.ReplicaReport_Lag{Lag: lag}}
}

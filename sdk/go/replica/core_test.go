package replica

import (
	"testing"
	"time"

	pb "quorate.dev/sdk/go/quoratev1"
)

// These tests cover what recorded runs rarely reach.

var (
	self, second, third = Member{"a", 1}, Member{"b", 1}, Member{"c", 1}
	// moved is the receiver's position once it has the keys.
	moved = Position{9, 100}
)

// led returns an assignment for all slots, which self leads with two followers.
func led(token uint64) *pb.Assignment {
	set := &pb.ReplicaSet{Acks: 1}
	for _, member := range []Member{self, second, third} {
		set.Members = append(set.Members, &pb.SetMember{Node: member.Node, Data: member.Data})
	}
	return &pb.Assignment{
		Slots:    &pb.Slots{To: 1 << 16},
		Version:  token,
		Set:      set,
		Leader:   &pb.ShardLeader{Node: self.Node, Token: token},
		Standing: new(self.Data),
	}
}

// split is a leader that is to give its upper slots to a receiver under the token 9.
type split struct {
	t               *testing.T
	giver, receiver *core[*counter]
}

func newSplit(t *testing.T, receiverToken uint64) split {
	s := split{t, newCore(self.Node, &counter{data: 1}), newCore(self.Node, &counter{data: 1})}
	order := &pb.GiveSlots{Slots: &pb.Slots{From: 100, To: 1 << 16}, To: &pb.ShardKey{}, Token: 9}
	assignment := led(7)
	assignment.Change = &pb.Assignment_Give{Give: order}
	must(t, s.giver.assign(assignment))
	must(t, s.receiver.assign(led(receiverToken)))
	return s
}

// expect gives at a second, and checks what the giver does then.
func (s split) expect(at time.Duration, confirms, serves bool) {
	s.t.Helper()
	must(s.t, s.giver.give(s.receiver, recorded(moved), at*time.Second))
	report, err := s.giver.nextReport(nil)
	must(s.t, err)
	if (report.GetConfirm() != nil) != confirms || s.giver.serves(100) != serves {
		s.t.Fatalf("differs at %d s: reports %v, serves %v", at, report, s.giver.serves(100))
	}
}

func TestRareSplitWaitsForAllMembersOfTheReceiver(t *testing.T) {
	s := newSplit(t, 9)
	s.giver.noteFollower(second, Position{7, 1})
	s.receiver.noteFollower(second, moved)
	s.receiver.noteFollower(third, Position{9, 99})
	s.expect(0, false, false)
	s.receiver.noteFollower(third, moved)
	s.expect(1, true, false)
}

func TestRareSplitWaitsUntilTheCopiedWritesAreAcknowledged(t *testing.T) {
	s := newSplit(t, 9)
	s.receiver.noteFollower(second, moved)
	s.receiver.noteFollower(third, moved)
	s.expect(0, false, false)
	s.giver.noteFollower(second, Position{7, 1})
	s.expect(1, true, false)
}

func TestRareSplitGivesUpOnAMemberThatHangs(t *testing.T) {
	s := newSplit(t, 9)
	s.giver.noteFollower(second, Position{7, 1})
	for _, at := range []time.Duration{0, 1, 19} {
		s.expect(at, false, false)
	}
	// The last member gets as long as the first one took.
	s.receiver.noteFollower(second, moved)
	for _, at := range []time.Duration{20, 21, 41} {
		s.expect(at, false, false)
	}
	s.expect(42, false, true)
	s.receiver.noteFollower(third, moved)
	s.expect(43, false, true)
}

func TestRareSplitWritesOnlyUnderTheGivenToken(t *testing.T) {
	s := newSplit(t, 8)
	if s.expect(0, false, false); s.receiver.log.position == moved {
		t.Error("differs: the keys have moved")
	}
}

func TestRareSplitThatAStoreCannotDoStopsNoSlot(t *testing.T) {
	s := newSplit(t, 9)
	s.giver.refuseToGive()
	s.expect(0, false, true)
}

func TestRareCopyLeadsOnlyAsAMemberAndUnderItsFence(t *testing.T) {
	emptied, polled := newCore(self.Node, &counter{data: 2}), newCore(self.Node, &counter{data: 1})
	polled.poll(8)
	for _, c := range []*core[*counter]{emptied, polled} {
		if must(t, c.assign(led(7))); c.token() != 0 {
			t.Errorf("differs: %v leads with the fence %d", c.member, c.fence)
		}
	}
}

package replica

import (
	"slices"

	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	// lagChecks is how many checks a follower has to get what the leader had at the first.
	lagChecks = 5
	// repeatChecks is after how many checks a report is repeated.
	repeatChecks = 10
)

// lagWatch finds the followers of one tenure that lag (rule 18). It counts checks instead of time,
// so a leader that was frozen does not blame its followers.
type lagWatch struct {
	followers map[Member]*follower
	// The last report, and the checks since.
	seq      uint64
	nodes    []string
	isCutOff bool
	checks   int
}

type follower struct {
	position Position
	isHeard  bool
	// goal is the position that it has to tell, and waited for how many checks it has not.
	goal   Position
	waited int
	// stalled is for how many checks it has neither got further nor told that it has its goal.
	stalled   int
	isLagging bool
}

func (f *follower) check(end Position) {
	if f.isHeard && f.position.Compare(f.goal) >= 0 {
		// One that is always late stays lagging.
		f.isLagging = f.isLagging && f.waited >= lagChecks
		f.goal, f.waited, f.stalled = end, 0, 0
	} else {
		f.waited++
		f.stalled++
		f.isLagging = f.isLagging || f.waited >= lagChecks
	}
	f.isHeard = false
}

func (w *lagWatch) hear(member Member, position Position) {
	if follower := w.followers[member]; follower != nil {
		if position != follower.position {
			follower.stalled = 0
		}
		follower.position, follower.isHeard = position, true
	}
}

// check takes the other members and the leader's position. It returns the report that is due,
// without its shard and token, or nil.
func (w *lagWatch) check(members []Member, end Position) *pb.LagReport {
	known := w.followers
	w.followers = make(map[Member]*follower, len(members))
	var nodes []string
	areStalled := true
	for _, member := range members {
		state := known[member]
		if state == nil {
			state = &follower{}
		}
		state.check(end)
		w.followers[member] = state
		if state.isLagging {
			nodes = append(nodes, member.Node)
		}
		areStalled = areStalled && state.stalled >= lagChecks
	}
	slices.Sort(nodes)
	isCutOff := len(nodes) > 0 && areStalled
	w.checks++
	hasChanged := !slices.Equal(nodes, w.nodes) || isCutOff != w.isCutOff
	if !hasChanged && (len(nodes) == 0 || w.checks < repeatChecks) {
		return nil
	}
	w.seq, w.nodes, w.isCutOff, w.checks = w.seq+1, nodes, isCutOff, 0
	return &pb.LagReport{Seq: w.seq, Nodes: nodes, IsCutOff: isCutOff}
}

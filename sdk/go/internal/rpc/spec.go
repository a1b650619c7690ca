package rpc

import pb "quorate.dev/sdk/go/quoratev1"

// DefaultGroupSpec returns the defaults of `quorate group create`.
func DefaultGroupSpec() *pb.GroupSpec {
	priority := &pb.ElectionPolicy_Priority{Priority: &pb.PriorityPolicy{}}
	return &pb.GroupSpec{
		Policy:             &pb.ElectionPolicy{Kind: priority},
		PrepareDeadlineMs:  10_000,
		HandoverDeadlineMs: 30_000,
		HandoverOverdue:    pb.OverduePolicy_OVERDUE_POLICY_ABORT,
		MinimumTenureMs:    5_000,
		CooldownMs:         1_000,
		CooldownMaxMs:      60_000,
		Spread:             true,
		Weight:             1,
	}
}

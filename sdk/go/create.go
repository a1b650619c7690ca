package quorate

import (
	"context"
	"fmt"

	"quorate.dev/sdk/go/internal/rpc"
	pb "quorate.dev/sdk/go/quoratev1"
)

const createBatchMax = 1000

// create queues the group of a paused campaign. The caller holds the lock.
func (n *Node) create(c *campaign) {
	if n.missing = append(n.missing, c); len(n.missing) == 1 {
		go n.createMissing()
	}
}

// createMissing runs until the queue is empty. A batch stays in the queue until it is decided, so
// that no second goroutine starts.
func (n *Node) createMissing() {
	for isEmpty := false; !isEmpty; {
		var batch []*campaign
		n.locked(func() { batch = n.missing[:min(len(n.missing), createBatchMax)] })
		n.createGroups(batch)
		n.locked(func() {
			n.missing = n.missing[len(batch):]
			for _, c := range batch {
				c.unpause()
			}
			isEmpty = len(n.missing) == 0
		})
	}
}

// createGroups ends the campaigns whose groups may not be created.
func (n *Node) createGroups(batch []*campaign) {
	request := &pb.CreateGroupsRequest{Mutation: rpc.NewMutation()}
	for _, c := range batch {
		spec := rpc.DefaultGroupSpec()
		spec.Readiness = c.ready != nil
		request.Groups = append(request.Groups, &pb.NamedSpec{Name: c.group, Spec: spec})
	}
	_, err := n.client.Call(n.ctx,
		func(ctx context.Context, api pb.QuorateClient) (*pb.MutationReply, error) {
			return api.CreateGroups(ctx, request)
		})
	switch code := rpc.Code(err); {
	case err == nil, n.ctx.Err() != nil:
	case code == "group-exists", code == "group-deleting":
		// Another node was first. Contending again shows which groups are still missing.
	case len(batch) > 1:
		// One group fails the whole request.
		n.createGroups(batch[:len(batch)/2])
		n.createGroups(batch[len(batch)/2:])
	default:
		c := batch[0]
		n.locked(func() { c.end(fmt.Errorf("quorate: creating the group %q: %w", c.group, err)) })
	}
}

// Package quorate elects leaders among the processes of a service.
//
// [Lead] runs a function while this process leads a group. A [Node] leads many groups over one
// session. [Client.Observe] and [Router] find the leaders, and a [Fence] keeps former leaders from
// writing.
package quorate

import "context"

// Options has all options of [Lead]. The zero value works with `quorate dev`.
type Options struct {
	ClientOptions
	NodeOptions
	CampaignOptions
}

// Lead runs work whenever this process leads the group. It is [Node.Lead] with a client and a node
// of its own.
func Lead(ctx context.Context, options Options, group string, work Work) error {
	client, err := NewClient(options.ClientOptions)
	if err != nil {
		return err
	}
	defer client.Close()
	node, err := client.NewNode(options.NodeOptions)
	if err != nil {
		return err
	}
	defer node.Close()
	return node.Lead(ctx, options.CampaignOptions, group, work)
}

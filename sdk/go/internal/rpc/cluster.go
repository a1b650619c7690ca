package rpc

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	identityHeader  = "quorate-cluster-identity"
	identityUnknown = "unknown"

	// How long an endpoint counts as another cluster's. Longer than a round of retries.
	foreignFor = 10 * time.Second
	// How long a survey waits for the other endpoints after its first answer.
	surveyGrace = 500 * time.Millisecond
)

// cluster keeps a client with one cluster: the one that it was given, or else the first it finds.
type cluster struct {
	surveying chan struct{} // A lock whose wait can be cancelled.

	mu        sync.Mutex
	identity  string // Empty before the survey, and identityUnknown if that found none.
	foreignAt []time.Time
}

func namesIdentity(value string) bool {
	return value != "" && value != identityUnknown && value != "none"
}

func (c *cluster) expected() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.identity
}

// admit reports whether a server with this header may be ours, and adopts the first identity.
func (c *cluster) admit(theirs string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !namesIdentity(c.identity) {
		c.identity = identityUnknown
		if namesIdentity(theirs) {
			c.identity = theirs
		}
	}
	return !namesIdentity(theirs) || theirs == c.identity
}

// noteForeign notes that a server belongs to another cluster, and reports whether all do. Until
// then, such a server is passed over like one that is down.
func (c *cluster) noteForeign(server int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.foreignAt[server] = time.Now()
	return !slices.ContainsFunc(c.foreignAt, func(at time.Time) bool {
		return time.Since(at) > foreignFor
	})
}

// identity returns the value of the identity header, after a survey if there was none yet.
func (c *Client) identity(ctx context.Context) (string, error) {
	if identity := c.cluster.expected(); identity != "" {
		return identity, nil
	}
	select {
	case c.cluster.surveying <- struct{}{}:
		defer func() { <-c.cluster.surveying }()
	case <-ctx.Done():
		return "", Transient("no server has answered")
	}
	if c.cluster.expected() == "" {
		found, err := c.survey(ctx)
		if err != nil {
			return "", err
		}
		c.cluster.admit(found)
	}
	return c.cluster.expected(), nil
}

// survey returns the most frequent identity of all endpoints, or "" if none has one. The first
// answer alone may come from an address that has passed to another cluster.
func (c *Client) survey(ctx context.Context) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type vote struct {
		identity string
		err      error
	}
	votes := make(chan vote, c.Servers())
	for server := range c.Servers() {
		go func() {
			identity, err := c.askIdentity(ctx, server)
			votes <- vote{identity, err}
		}()
	}
	counts, answered := map[string]int{}, false
	var failure error
	for range c.Servers() {
		vote := <-votes
		if vote.err != nil {
			failure = cmp.Or(failure, vote.err)
			continue
		}
		if !answered {
			answered = true
			time.AfterFunc(surveyGrace, cancel)
		}
		if namesIdentity(vote.identity) {
			if counts[vote.identity]++; counts[vote.identity] > c.Servers()/2 {
				break
			}
		}
	}
	if !answered {
		return "", failure
	}
	return mostFrequent(counts)
}

func (c *Client) askIdentity(ctx context.Context, server int) (string, error) {
	transport, err := c.transport(server)
	if err != nil {
		return "", err
	}
	defer transport.Close()
	ctx = metadata.AppendToOutgoingContext(ctx, identityHeader, identityUnknown)
	answer, err := invoke(ctx, transport, pb.Quorate_Contract_FullMethodName,
		&pb.ContractRequest{}, &pb.ContractReply{})
	// Even a refusal has the identity.
	identity := header(answer, identityHeader)
	if err != nil && identity == "" && header(answer, "quorate-error") == "" {
		return "", Transient(c.endpoints[server].address + ": " + fromStatus(err, answer).Message)
	}
	return identity, nil
}

func mostFrequent(counts map[string]int) (string, error) {
	most := ""
	for identity, count := range counts {
		if count > counts[most] {
			most = identity
		}
	}
	for identity, count := range counts {
		if identity != most && count == counts[most] {
			return "", &Error{Code: "other-cluster", Message: fmt.Sprintf(
				"the endpoints mix the clusters %s and %s: correct them, or set ClusterIdentity",
				most, identity)}
		}
	}
	return most, nil
}

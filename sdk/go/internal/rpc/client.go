// Package rpc reaches the servers of one cluster, by the rules at the head of service.proto:
// endpoints, TLS, login, the cluster's identity and retries.
//
// A *quorate.Client converts to a *Client: (*rpc.Client)(client).
package rpc

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	pb "quorate.dev/sdk/go/quoratev1"
)

// Contract is the version of the contract that this SDK speaks.
const Contract = 1

// A little longer than a server waits for a leader.
const attemptTimeout = 4 * time.Second

// ErrClosed is the error of everything that uses a closed client.
var ErrClosed = errors.New("the client is closed")

// Client is safe for concurrent use.
type Client struct {
	options   Options
	endpoints []endpoint
	cluster   cluster
	tokens    Tokens

	loginToken  atomic.Pointer[string]
	preferred   atomic.Int64  // The server that answered last.
	clusterTime atomic.Uint64 // In milliseconds, from the last answer that had it.

	mu     sync.Mutex
	shared []*Conn // For unary calls, by server. Nil once the client is closed.
}

// NewClient checks the options. It does not connect.
func NewClient(options Options) (*Client, error) {
	if err := options.validate(); err != nil {
		return nil, err
	}
	endpoints, err := options.endpoints()
	if err != nil {
		return nil, err
	}
	options.Logger = cmp.Or(options.Logger, slog.Default())
	client := &Client{options: options, endpoints: endpoints, shared: make([]*Conn, len(endpoints))}
	client.cluster.identity = strings.ToLower(options.ClusterIdentity)
	client.cluster.foreignAt = make([]time.Time, len(endpoints))
	client.cluster.surveying = make(chan struct{}, 1)
	return client, nil
}

// Close closes the connections of unary calls, and refuses new ones of any kind.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.shared {
		if conn != nil {
			conn.Close()
		}
	}
	c.shared = nil
}

// Logger returns the logger of the options.
func (c *Client) Logger() *slog.Logger { return c.options.Logger }

// Tokens returns the fencing tokens that this client's sessions have seen.
func (c *Client) Tokens() *Tokens { return &c.tokens }

// Servers returns the number of endpoints. Their numbers start at 0, and wrap around.
func (c *Client) Servers() int { return len(c.endpoints) }

// Preferred returns the server that answered last.
func (c *Client) Preferred() int { return int(c.preferred.Load()) }

// NewRequestID returns a random request id.
func NewRequestID() []byte {
	id := make([]byte, 16)
	rand.Read(id)
	return id
}

// NewMutation returns the Mutation of a new request. Make it once, outside of [Client.Call].
func NewMutation() *pb.Mutation {
	return &pb.Mutation{RequestId: NewRequestID(), Contract: Contract}
}

// Call repeats a unary call, at one server after another, until it is answered or ctx ends. A
// refusal is an [*Error].
func (c *Client) Call[Reply any](
	ctx context.Context, call func(context.Context, pb.QuorateClient) (Reply, error),
) (Reply, error) {
	began, retry := time.Now(), c.NewRetry("call")
	for attempt, server := 0, c.Preferred(); ; attempt, server = attempt+1, server+1 {
		headers := []string{clusterTimeHeader, strconv.FormatUint(c.clusterTime.Load(), 10)}
		if attempt > 0 {
			age := time.Since(began).Milliseconds()
			headers = append(headers, "quorate-retry-age-ms", strconv.FormatInt(age, 10))
		}
		reply, err := c.attempt(metadata.AppendToOutgoingContext(ctx, headers...), server, call)
		if !IsTransient(err) {
			return reply, err
		}
		if stopped := retry.Wait(ctx, err); stopped != nil {
			return reply, stopped
		}
	}
}

func (c *Client) attempt[Reply any](
	ctx context.Context, server int, call func(context.Context, pb.QuorateClient) (Reply, error),
) (reply Reply, err error) {
	conn, err := c.sharedConn(server % c.Servers())
	if err != nil {
		return reply, err
	}
	limited, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	reply, err = call(limited, conn)
	// Without an answer the connection may be dead, and a new one may reach another server.
	if IsTransient(err) && Code(err) == "" && ctx.Err() == nil {
		c.dropShared(conn)
	}
	return reply, err
}

func (c *Client) sharedConn(server int) (conn *Conn, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shared == nil {
		return nil, ErrClosed
	}
	if c.shared[server] == nil {
		c.shared[server], err = c.dial(server)
	}
	return c.shared[server], err
}

func (c *Client) dropShared(conn *Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shared != nil && c.shared[conn.server] == conn {
		c.shared[conn.server] = nil
		conn.Close()
	}
}

// Dial returns a new connection for a stream. The caller closes it.
func (c *Client) Dial(server int) (*Conn, error) {
	c.mu.Lock()
	closed := c.shared == nil
	c.mu.Unlock()
	if closed {
		return nil, ErrClosed
	}
	return c.dial(server % c.Servers())
}

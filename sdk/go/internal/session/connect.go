package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate.dev/sdk/go/internal/lease"
	"quorate.dev/sdk/go/internal/rpc"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	openTimeout = 3 * time.Second
	// How long a node's name may be in use before another process is taken to have it.
	nameInUseMin = 15 * time.Second
	// The field is optional, and 0 would not be safe.
	driftDefaultPPM = 10_000
)

// link is a stream that has answered Opened, on a connection of its own.
type link struct {
	server int
	conn   *rpc.Conn
	stream pb.Quorate_NodeClient
	opened *pb.Opened
}

// attach sends the first message to a server. ctx limits only the wait for the answer.
func attach(ctx context.Context, client *rpc.Client, server int, hello *pb.NodeUp) (*link, error) {
	conn, err := client.Dial(server)
	if err != nil {
		return nil, err
	}
	streamCtx, cancel := context.WithCancel(context.Background())
	keep := context.AfterFunc(ctx, cancel)
	attached := &link{server: server, conn: conn}
	err = attached.greet(streamCtx, hello)
	if !keep() && (err == nil || rpc.IsTransient(err)) {
		err = rpc.Transient(conn.Address() + " has not answered in time")
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return attached, nil
}

func (l *link) greet(ctx context.Context, hello *pb.NodeUp) (err error) {
	if l.stream, err = l.conn.Node(ctx); err != nil {
		return err
	}
	if err := l.stream.Send(hello); err != nil {
		return err
	}
	down, err := l.stream.Recv()
	switch {
	case err != nil:
		return err
	case down.GetSessionGone() != nil:
		return ErrOver
	case down.GetRefused() != nil:
		return l.conn.Refusal(down.GetRefused().GetError())
	case down.GetOpened() == nil:
		return rpc.Transient(l.conn.Address() + " did not begin the stream with Opened")
	}
	l.opened = down.GetOpened()
	return nil
}

// isOver reports whether an error says that the session no longer exists.
func isOver(err error) bool {
	code := rpc.Code(err)
	return errors.Is(err, ErrOver) || code == "unknown-session" || code == "session-revoked"
}

// Open opens a session. It tries until ctx ends, or until a refusal that waiting cannot cure. The
// session outlives ctx.
func Open(ctx context.Context, client *rpc.Client, options Options) (*Session, error) {
	floor := client.Tokens().Floor()
	attached, err := open(ctx, client, options, floor)
	if err != nil {
		return nil, fmt.Errorf("opening a session for node %q: %w", options.Node.GetName(), err)
	}
	s := &Session{
		client: client, options: options, opened: attached.opened, floor: floor,
		stopped: make(chan struct{}), core: lease.New(0), tenures: map[lease.Key]*Tenure{},
		hasEvents: newSignal(), hasRequests: newSignal(), wantsKeepAlive: newSignal(),
	}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.expiry = time.AfterFunc(s.TTL(), s.onExpiry)
	if safe := time.Duration(s.opened.GetTtlMsMinSafe()) * time.Millisecond; s.TTL() < safe {
		client.Logger().Warn("quorate: the TTL is short: an election among the servers may "+
			"interrupt this node's leaderships", "ttl", s.TTL(), "safe", safe)
	}
	go s.drive(attached)
	return s, nil
}

func open(ctx context.Context, client *rpc.Client, options Options, floor uint64) (*link, error) {
	request := &pb.Open{
		RequestId: rpc.NewRequestID(), TtlMs: uint64(options.TTL.Milliseconds()),
		Node: options.Node, ContractMin: rpc.Contract, ContractMax: rpc.Contract,
	}
	retry := client.NewRetry("open a session")
	var inUseSince time.Time
	outdated := 0
	for server := client.Preferred(); ; server++ {
		limited, cancel := context.WithTimeout(ctx, openTimeout)
		hello := &pb.NodeUp{Message: &pb.NodeUp_Open{Open: request}}
		attached, err := attach(limited, client, server, hello)
		cancel()
		if rpc.Code(err) != "node-live" {
			// The node's last session does not expire during an outage.
			inUseSince = time.Time{}
		}
		switch {
		case err == nil && attached.opened.GetSession().GetCreated() >= floor:
			return attached, nil
		case err == nil:
			attached.conn.Close()
			err = rpc.GoneBack(attached.opened.GetSession().GetCreated(), floor)
			// Only this server may be left from an earlier epoch.
			if outdated++; outdated >= client.Servers() {
				return nil, err
			}
		case rpc.Code(err) == "node-live":
			if inUseSince.IsZero() {
				inUseSince = time.Now()
			}
			if time.Since(inUseSince) > max(nameInUseMin, 3*options.TTL) {
				return nil, fmt.Errorf("%w: give each process its own name", err)
			}
			server-- // Another may be down, which would pass for an outage.
			// The servers remember the refusal under its id.
			request.RequestId = rpc.NewRequestID()
		case isOver(err):
			// An earlier attempt opened it, and it expired before the answer arrived.
			request.RequestId = rpc.NewRequestID()
		case !rpc.IsTransient(err) && rpc.Code(err) != "internal":
			return nil, err
		case rpc.Code(err) == "":
			err = fmt.Errorf("%w; if the servers run, do they need TLS, another CA or another "+
				"client certificate?", err)
		}
		if err := retry.Wait(ctx, err); err != nil {
			return nil, err
		}
	}
}

// resume attaches the session to a server again, beginning with this one. It fails only when the
// session is over or refused: a session outlives an outage of the servers.
func (s *Session) resume(server int) (*link, error) {
	retry := s.client.NewRetry("resume the session")
	retry.Round = 1
	for ; ; server++ {
		attached, err := s.resumeRound(server)
		if err == nil || endsResuming(err) {
			return attached, err
		}
		if retry.Wait(s.ctx, err) != nil {
			return nil, ErrOver
		}
	}
}

// endsSession reports whether an error of a stream rules out resuming it.
func endsSession(err error) bool {
	isForeign := rpc.Code(err) == "other-cluster" && !rpc.IsTransient(err)
	return isOver(err) || isForeign || errors.Is(err, rpc.ErrClosed)
}

// endsResuming also covers refusals of a new stream, which has logged in anew.
func endsResuming(err error) bool {
	code := rpc.Code(err)
	return endsSession(err) || code != "" && code != "internal" && !rpc.IsTransient(err)
}

// resumeRound asks the servers with a stagger, and keeps the first that answers: rule 10.
func (s *Session) resumeRound(first int) (*link, error) {
	ctx, cancel := context.WithTimeout(s.ctx, clamp(s.TTL()/3, 200*time.Millisecond, 2*time.Second))
	defer cancel()
	type outcome struct {
		link *link
		err  error
	}
	outcomes, over := make(chan outcome), make(chan struct{})
	defer close(over)
	ask := func(server int) {
		attached, err := s.resumeAt(ctx, server)
		select {
		case outcomes <- outcome{attached, err}:
		case <-over:
			if err == nil {
				attached.conn.Close()
			}
		}
	}
	stagger := clamp(s.TTL()/32, 100*time.Millisecond, time.Second)
	for asked, failed := 0, 0; ; {
		if asked < s.client.Servers() {
			go ask(first + asked)
			asked++
		}
		select {
		case <-time.After(stagger):
		case result := <-outcomes:
			failed++
			if result.err == nil || endsResuming(result.err) || failed == s.client.Servers() {
				return result.link, result.err
			}
		}
	}
}

// resumeAt resumes the session at one server, and checks that it is the same: rule 12.
func (s *Session) resumeAt(ctx context.Context, server int) (*link, error) {
	s.mu.Lock()
	request := &pb.Resume{
		Session: s.Key(), Processed: s.core.Processed(),
		ContractMin: rpc.Contract, ContractMax: rpc.Contract,
	}
	s.mu.Unlock()
	hello := &pb.NodeUp{Message: &pb.NodeUp_Resume{Resume: request}}
	attached, err := attach(ctx, s.client, server, hello)
	if err != nil {
		return nil, err
	}
	switch opened := attached.opened; {
	case !proto.Equal(opened.GetSession(), s.Key()),
		opened.GetClusterId() != s.opened.GetClusterId():
		err = rpc.Transient(attached.conn.Address() + " has resumed another session")
	case opened.GetNode() != s.options.Node.GetName():
		// Servers that start again from empty disks give out the same keys.
		err = ErrOver
	default:
		return attached, nil
	}
	attached.conn.Close()
	return nil, err
}

func clamp(value, least, most time.Duration) time.Duration {
	return min(max(value, least), most)
}

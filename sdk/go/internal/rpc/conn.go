package rpc

import (
	"context"
	"io"
	"math"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	loginMethod       = "/etcdserverpb.Auth/Authenticate"
	clusterTimeHeader = "quorate-cluster-time-ms"
)

// Conn is a connection to one server. Its calls log in and check the cluster's identity, and fail
// with an [*Error].
type Conn struct {
	pb.QuorateClient
	client    *Client
	server    int
	transport *grpc.ClientConn
}

func (c *Client) dial(server int) (*Conn, error) {
	transport, err := c.transport(server)
	if err != nil {
		return nil, err
	}
	conn := &Conn{client: c, server: server, transport: transport}
	conn.QuorateClient = pb.NewQuorateClient(conn)
	return conn, nil
}

func (c *Client) transport(server int) (*grpc.ClientConn, error) {
	credentials, err := c.options.credentials(c.endpoints[server].tls)
	if err != nil {
		// The files were valid at first, so they are probably being replaced.
		return nil, Transient(err.Error())
	}
	// With passthrough, each connection resolves the name anew.
	return grpc.NewClient("passthrough:///"+c.endpoints[server].address,
		grpc.WithTransportCredentials(credentials),
		// A Standing has no size limit.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
}

// Close ends all calls of the connection.
func (c *Conn) Close() {
	c.transport.Close()
}

// Invoke implements [grpc.ClientConnInterface].
func (c *Conn) Invoke(
	ctx context.Context, method string, request, reply any, options ...grpc.CallOption,
) error {
	ctx, identity, err := c.withHeaders(ctx)
	if err != nil {
		return err
	}
	answer, err := invoke(ctx, c.transport, method, request, reply, options...)
	return c.check(identity, answer, err)
}

// NewStream implements [grpc.ClientConnInterface].
func (c *Conn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	ctx, identity, err := c.withHeaders(ctx)
	if err != nil {
		return nil, err
	}
	stream, err := c.transport.NewStream(ctx, desc, method, options...)
	if err != nil {
		return nil, c.check(identity, nil, err)
	}
	return &checkedStream{ClientStream: stream, conn: c, identity: identity}, nil
}

// Refusal converts an error that came inside a message on this connection.
func (c *Conn) Refusal(info *pb.ErrorInfo) error {
	return c.classify(FromInfo(info))
}

// invoke makes a unary call, and returns its headers and trailers.
func invoke(
	ctx context.Context, transport *grpc.ClientConn, method string, request, reply any,
	options ...grpc.CallOption,
) (metadata.MD, error) {
	var headers, trailers metadata.MD
	options = append(options, grpc.Header(&headers), grpc.Trailer(&trailers))
	err := transport.Invoke(ctx, method, request, reply, options...)
	return metadata.Join(headers, trailers), err
}

// withHeaders adds the identity and the login's token to a call. It returns the identity.
func (c *Conn) withHeaders(ctx context.Context) (context.Context, string, error) {
	identity, err := c.client.identity(ctx)
	if err != nil {
		return nil, "", err
	}
	ctx = metadata.AppendToOutgoingContext(ctx, identityHeader, identity)
	token, err := c.login(ctx, identity)
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	return ctx, identity, err
}

// login returns the user's token. There is none without a user, or while authentication is off.
func (c *Conn) login(ctx context.Context, identity string) (string, error) {
	options := &c.client.options
	if options.User == "" {
		return "", nil
	}
	if token := c.client.loginToken.Load(); token != nil {
		return *token, nil
	}
	var reply pb.LoginReply
	request := &pb.LoginRequest{Name: options.User, Password: options.Password}
	answer, err := invoke(ctx, c.transport, loginMethod, request, &reply)
	failure := status.Convert(err)
	switch {
	case strings.Contains(failure.Message(), "authentication is not enabled"):
		return "", nil
	case failure.Code() == codes.InvalidArgument:
		message := "wrong name or password of user " + strconv.Quote(options.User)
		return "", &Error{Code: "invalid", Message: message}
	case failure.Code() == codes.ResourceExhausted:
		return "", Transient("logging in: " + failure.Message())
	}
	if err := c.check(identity, answer, err); err != nil {
		return "", err
	}
	c.client.loginToken.Store(&reply.Token)
	return reply.Token, nil
}

// check learns from the outcome of a call that was sent with this identity, and returns its error.
func (c *Conn) check(identity string, answer metadata.MD, err error) error {
	if theirs := header(answer, identityHeader); !c.client.cluster.admit(theirs) {
		return c.classify(&Error{Code: "other-cluster", Message: "its identity is " + theirs})
	}
	if now, err := strconv.ParseUint(header(answer, clusterTimeHeader), 10, 64); err == nil {
		c.client.clusterTime.Store(now)
	}
	if err != nil {
		refusal := fromStatus(err, answer)
		if refusal.Code == "" {
			refusal.Message = c.Address() + ": " + refusal.Message
		}
		return c.classify(refusal)
	}
	if identity != identityUnknown && header(answer, identityHeader) == "" {
		return Transient(c.Address() + " does not confirm the cluster's identity: " +
			"a proxy may be dropping the header " + identityHeader)
	}
	c.client.preferred.Store(int64(c.server))
	return nil
}

// classify decides on the refusals whose cure depends on the client's state.
func (c *Conn) classify(refusal *Error) *Error {
	switch refusal.Code {
	case "unauthenticated":
		c.client.loginToken.Store(nil)
		refusal.transient = c.client.options.User != ""
	case "other-cluster":
		refusal.Message = c.Address() + " belongs to another cluster: " + refusal.Message
		refusal.transient = !c.client.cluster.noteForeign(c.server)
	}
	return refusal
}

// Address returns the server as HOST:PORT.
func (c *Conn) Address() string {
	return c.client.endpoints[c.server].address
}

// checkedStream checks the headers before the first message, and converts errors.
type checkedStream struct {
	grpc.ClientStream
	conn     *Conn
	identity string
	checked  bool
}

// SendMsg leaves it to RecvMsg to say why the stream has ended.
func (s *checkedStream) SendMsg(message any) error {
	if err := s.ClientStream.SendMsg(message); err != nil && err != io.EOF {
		return fromStatus(err, nil)
	}
	return nil
}

func (s *checkedStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if err == nil && s.checked {
		return nil
	}
	s.checked = true
	answer, _ := s.Header()
	if err != nil {
		answer = metadata.Join(answer, s.Trailer())
	}
	if err == io.EOF {
		err = status.Error(codes.Unavailable, "the server ended the stream")
	}
	return s.conn.check(s.identity, answer, err)
}

package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	pb "quorate.dev/sdk/go/quoratev1"
)

// Watch describes a stream from the servers that outlives its connections.
type Watch[Message any] struct {
	// Task names it in the log.
	Task string
	// Silence is how long a server may send nothing after its first message.
	Silence time.Duration
	// Open starts the stream at a server. The first message follows at once.
	Open func(context.Context, pb.QuorateClient) (grpc.ServerStreamingClient[Message], error)
	// Handle takes a message, and reports whether to go on.
	Handle func(*Message) bool
}

// Run follows the stream at one server after another. It returns nil once Handle is false, and an
// error when ctx ends or the servers refuse.
func (w Watch[Message]) Run(ctx context.Context, client *Client) error {
	retry := client.NewRetry(w.Task)
	for server := client.Preferred(); ; server++ {
		began := time.Now()
		wasServed, err := w.follow(ctx, client, server)
		if !IsTransient(err) {
			return err
		}
		if wasServed && time.Since(began) > pauseMax {
			retry = client.NewRetry(w.Task)
		}
		if err := retry.Wait(ctx, err); err != nil {
			return err
		}
	}
}

func (w Watch[Message]) follow(
	ctx context.Context, client *Client, server int,
) (wasServed bool, err error) {
	conn, err := client.Dial(server)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(attemptTimeout, cancel)
	defer silence.Stop()
	stream, err := w.Open(ctx, conn)
	for err == nil {
		var message *Message
		if message, err = stream.Recv(); err == nil {
			// A slow consumer is not a silent server.
			silence.Stop()
			if wasServed = true; !w.Handle(message) {
				return true, nil
			}
			silence.Reset(w.Silence)
		}
	}
	if ctx.Err() != nil {
		err = Transient(conn.Address() + " is silent")
	}
	return wasServed, err
}

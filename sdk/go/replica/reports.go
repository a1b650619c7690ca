package replica

import (
	"context"
	"slices"
	"sync"

	"quorate.dev/sdk/go/internal/rpc"
	pb "quorate.dev/sdk/go/quoratev1"
)

// batchMax is the most reports in one request.
const batchMax = 1000

// queue has one consumer, and never blocks a producer.
type queue[T any] struct {
	ready chan struct{}
	mu    sync.Mutex
	items []T
}

func newQueue[T any]() *queue[T] { return &queue[T]{ready: make(chan struct{}, 1)} }

func (q *queue[T]) push(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, item)
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

func (q *queue[T]) take() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = nil
	return items
}

// sendReports sends reports in order, one request at a time (rule 7). It returns when ctx ends, or
// with a refusal that stops the host.
func (d *driver[L]) sendReports(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.reports.ready:
		}
		var lags, others []*pb.ReplicaReport
		for _, report := range d.reports.take() {
			if report.GetLag() != nil {
				lags = append(lags, report)
			} else {
				others = append(others, report)
			}
		}
		// A session that is revoked must go on until it has released its tenures.
		if err := d.send(ctx, others); err != nil && ctx.Err() == nil && !isSessionOver(err) {
			return err
		}
		// A failure is harmless: the leader repeats these while members lag.
		if err := d.send(ctx, lags); err != nil {
			d.host.logger.Debug("quorate: cannot report the members that lag", "error", err)
		}
	}
}

func (d *driver[L]) send(ctx context.Context, reports []*pb.ReplicaReport) error {
	for batch := range slices.Chunk(reports, batchMax) {
		request := &pb.ReportReplicasRequest{Session: d.session.Key(), Reports: batch}
		reply, err := call(ctx, d.host.client, pb.QuorateClient.ReportReplicas, request)
		if err != nil {
			return err
		}
		for _, refusal := range reply.GetRefused() {
			d.host.logger.Error("quorate: the servers refuse a report about a shard",
				"error", rpc.FromInfo(refusal.GetError()))
		}
	}
	return nil
}

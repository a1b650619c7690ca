package rpc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	pauseMin  = 20 * time.Millisecond
	pauseMax  = 500 * time.Millisecond
	warnAfter = 3 * time.Second
	warnEvery = 30 * time.Second
)

// Retry paces the attempts of one task, and logs why they fail.
type Retry struct {
	// Round is how many attempts follow each other without a pause: by default one for each server.
	Round int

	client   *Client
	task     string
	failures int
	bound    time.Duration
	warnAt   time.Time
}

// NewRetry returns the pace of a task that begins now. The log names the task.
func (c *Client) NewRetry(task string) *Retry {
	warnAt := time.Now().Add(warnAfter)
	return &Retry{Round: c.Servers(), client: c, task: task, bound: pauseMin, warnAt: warnAt}
}

// Wait notes a failed attempt, and returns when the next is due. It fails once ctx has ended.
func (r *Retry) Wait(ctx context.Context, failure error) error {
	r.failures++
	if ctx.Err() == nil && time.Now().After(r.warnAt) {
		r.warnAt = time.Now().Add(warnEvery)
		r.client.Logger().Warn("quorate: still trying", "task", r.task, "error", failure)
	}
	pause := RetryAfter(failure)
	if pause == 0 && r.failures >= r.Round {
		pause, r.bound = rand.N(r.bound), min(2*r.bound, pauseMax)
	}
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w; last attempt: %v", ctx.Err(), failure)
	}
	return nil
}

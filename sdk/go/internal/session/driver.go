package session

import (
	"cmp"
	"time"

	"quorate.dev/sdk/go/internal/clock"
	"quorate.dev/sdk/go/internal/rpc"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	// After 5 s of silence, each keep-alive costs the servers a commit.
	keepAliveIntervalMax = 4 * time.Second
	silenceMin           = 200 * time.Millisecond
	resendPause          = 100 * time.Millisecond
)

// driver is the state of the goroutine that serves a session's streams.
type driver struct {
	*Session
	healthy   signal // The health callback has allowed a keep-alive.
	roundTrip time.Duration

	// The rest is about the current stream.
	link        *link
	up          chan *pb.NodeUp
	unanswered  []keepAlive
	hasAnswered bool
	sentSeq     uint64           // The request that is on the way.
	resend      <-chan time.Time // No request is sent until this has fired.
}

type keepAlive struct {
	seq  uint64
	sent time.Duration
}

// drive serves one stream after another, until the session is over.
func (s *Session) drive(attached *link) {
	d := &driver{Session: s, healthy: newSignal()}
	go d.checkHealth()
	for {
		began := time.Now()
		err := d.serve(attached)
		attached.conn.Close()
		if !endsSession(err) && s.ctx.Err() == nil {
			s.client.Logger().Debug("quorate: the session's stream broke", "error", err)
			// Servers that accept streams and end them at once must not cause a busy loop.
			time.Sleep(20*time.Millisecond - time.Since(began))
			attached, err = s.resume(attached.server + 1)
		}
		if err != nil {
			s.end(err)
			return
		}
	}
}

func (s *Session) end(cause error) {
	if isOver(cause) {
		cause = ErrOver
	}
	s.cancel(cause)
	s.mu.Lock()
	s.core.Close()
	s.publish()
	s.expiry.Stop()
	dropped := s.requests.queue
	s.requests = requests{closed: true}
	s.mu.Unlock()
	for _, batch := range dropped {
		for _, item := range batch.items {
			item.finish(ErrOver)
		}
	}
	close(s.stopped)
}

// checkHealth paces the keep-alives. It has its own goroutine, because the callback may block.
func (d *driver) checkHealth() {
	ticker := time.NewTicker(min(d.TTL()/3, keepAliveIntervalMax))
	defer ticker.Stop()
	for wasHealthy := true; ; {
		select {
		case <-d.ctx.Done():
			return
		case <-ticker.C:
		case <-d.wantsKeepAlive:
		}
		isHealthy := d.options.Healthy()
		if isHealthy {
			d.healthy.raise()
		}
		if isHealthy != wasHealthy {
			d.client.Logger().Warn("quorate: the node's health has changed", "healthy", isHealthy)
		}
		wasHealthy = isHealthy
	}
}

// serve carries messages both ways until the stream fails, and returns why.
func (d *driver) serve(attached *link) error {
	d.link, d.up = attached, make(chan *pb.NodeUp, 64)
	d.unanswered, d.hasAnswered, d.sentSeq, d.resend = nil, false, 0, nil
	drift := cmp.Or(attached.opened.DriftPpm, new(uint32(driftDefaultPPM)))
	d.mu.Lock()
	d.core.WidenDrift(*drift)
	d.mu.Unlock()

	over := make(chan struct{})
	defer close(over)
	down := make(chan received, 256)
	go attached.read(down, over)
	go attached.write(d.up, over)
	// An answer of the health callback from before the reconnect is outdated.
	select {
	case <-d.healthy:
	default:
	}
	d.wantsKeepAlive.raise()
	d.hasRequests.raise()
	silence := time.NewTimer(0)
	defer silence.Stop()

	for {
		if silence.Stop(); len(d.unanswered) > 0 {
			silence.Reset(d.unanswered[0].sent + d.silenceLimit() - clock.Now())
		}
		var err error
		select {
		case <-d.ctx.Done():
			err = ErrOver
		case next := <-down:
			if err = next.err; err == nil {
				err = d.onMessage(next.message)
			}
		case <-d.healthy:
			err = d.sendKeepAlive()
		case <-d.hasRequests:
			err = d.sendRequest()
		case <-d.resend:
			d.resend = nil
			err = d.sendRequest()
		case <-silence.C:
			// The answer may be among the messages that have arrived.
			if len(down) == 0 {
				err = rpc.Transient(attached.conn.Address() + " does not answer keep-alives")
			}
		}
		if err != nil {
			return err
		}
	}
}

type received struct {
	message *pb.NodeDown
	err     error
}

func (l *link) read(down chan<- received, over <-chan struct{}) {
	for err := error(nil); err == nil; {
		var message *pb.NodeDown
		message, err = l.stream.Recv()
		select {
		case down <- received{message, err}:
		case <-over:
			return
		}
	}
}

// write sends on its own goroutine, because a frozen server blocks the sender.
func (l *link) write(up <-chan *pb.NodeUp, over <-chan struct{}) {
	for {
		select {
		case message := <-up:
			l.stream.Send(message) // A failure ends the stream, and the reader reports it.
		case <-over:
			return
		}
	}
}

func (d *driver) send(message *pb.NodeUp) error {
	select {
	case d.up <- message:
		return nil
	default:
		return rpc.Transient(d.link.conn.Address() + " takes no messages")
	}
}

// silenceLimit returns how long a keep-alive may go unanswered: rule 9.
func (d *driver) silenceLimit() time.Duration {
	share := d.TTL() / 3
	if d.hasAnswered {
		share = d.TTL() / 6
	}
	return max(share, silenceMin, 2*d.roundTrip)
}

func (d *driver) sendKeepAlive() error {
	now := clock.Now()
	d.mu.Lock()
	seq := d.core.KeepAliveSent(now)
	d.mu.Unlock()
	d.unanswered = append(d.unanswered, keepAlive{seq, now})
	message := &pb.KeepAlive{Seq: seq, ClockMs: uint64(now.Milliseconds()), Healthy: true}
	return d.send(&pb.NodeUp{Message: &pb.NodeUp_KeepAlive{KeepAlive: message}})
}

func (d *driver) sendRequest() error {
	d.mu.Lock()
	next := d.requests.first()
	d.mu.Unlock()
	if next == nil || next.seq == d.sentSeq || d.resend != nil {
		return nil
	}
	d.sentSeq = next.seq
	return d.send(next.message())
}

func (d *driver) onMessage(down *pb.NodeDown) error {
	if err := d.admitTokens(down); err != nil {
		d.cancel(err)
		return ErrOver
	}
	switch message := down.Message.(type) {
	case *pb.NodeDown_SessionGone:
		return ErrOver
	case *pb.NodeDown_RequestDone:
		return d.onRequestDone(message.RequestDone)
	case *pb.NodeDown_RequestUnknown:
		d.sendAgain(message.RequestUnknown.GetRequestSeq(), 0)
		return nil
	case *pb.NodeDown_Refused:
		err := d.link.conn.Refusal(message.Refused.GetError())
		// A new login takes a new stream.
		if message.Refused.RequestSeq == nil || rpc.Code(err) == "unauthenticated" {
			return err
		}
		d.sendAgain(message.Refused.GetRequestSeq(), rpc.RetryAfter(err))
		return nil
	case *pb.NodeDown_KeptAlive:
		d.noteAnswer(message.KeptAlive.GetSeq())
	}
	if d.receive(down) {
		return rpc.Transient("a directive is missing")
	}
	return nil
}

func (d *driver) noteAnswer(seq uint64) {
	for len(d.unanswered) > 0 && d.unanswered[0].seq <= seq {
		if oldest := d.unanswered[0]; oldest.seq == seq {
			// A freeze of this process must not pass for a slow network.
			took := min(clock.Now()-oldest.sent, d.silenceLimit())
			d.roundTrip, d.hasAnswered = (7*d.roundTrip+took)/8, true
		}
		d.unanswered = d.unanswered[1:]
	}
}

func (d *driver) sendAgain(seq uint64, after time.Duration) {
	if seq == d.sentSeq {
		d.sentSeq, d.resend = 0, time.After(max(after, resendPause))
	}
}

func (d *driver) onRequestDone(done *pb.RequestDone) error {
	if done.GetError().GetCode() == "unknown-session" {
		return ErrOver
	}
	d.mu.Lock()
	decided := d.requests.take(done.GetRequestSeq())
	d.mu.Unlock()
	if decided == nil {
		return nil
	}
	if decided.kind == closeRequest {
		return ErrOver
	}
	// Keep-alives must not wait for the owner's locks.
	go decided.finish(done)
	return d.sendRequest()
}

// admitTokens refuses a message whose tokens have gone back: rule 13.
func (d *driver) admitTokens(down *pb.NodeDown) error {
	admit := func(id *pb.TenureId, token uint64) error {
		if token == 0 {
			return nil
		}
		return d.client.Tokens().Admit(d.floor, id.GetGroup(), token)
	}
	for _, listed := range down.GetStanding().GetTenures() {
		if err := admit(listed.GetTenure(), listed.GetToken()); err != nil {
			return err
		}
	}
	directive := down.GetDirective()
	return admit(directive.GetTenure(), max(directive.GetPoll().GetToken(),
		directive.GetPrepare().GetToken(), directive.GetActivate().GetToken()))
}

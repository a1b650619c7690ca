package replica

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"quorate.dev/sdk/go/internal/clock"
	"quorate.dev/sdk/go/internal/lease"
	"quorate.dev/sdk/go/internal/session"
	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	// handoverTimeout is how long writes wait for a successor, which may just have died.
	handoverTimeout  = 2 * time.Second
	leaveTimeout     = 10 * time.Second
	deadlineInterval = 250 * time.Millisecond
	lagInterval      = time.Second
	progressInterval = 10 * time.Second
)

// driver applies one session's events to a node's copies, on one goroutine. It waits for the disk,
// and the session's keep-alives do not wait for it.
//
// It ignores the errors of [Replica.update], which stop the host by themselves.
type driver[L Log] struct {
	host    *Host[L]
	session *session.Session
	reports *queue[*pb.ReplicaReport]

	// The keys of these maps are the names of shards.
	assigned  map[string]owner[L]
	dirty     map[string]bool   // to settle after the current input
	receivers map[string]string // by the shards that give them slots
	handovers map[string]pendingHandover

	undeleted map[Shard]bool
	tenures   map[lease.Key]bool // in which the session takes part
	// leaveBy is set once the node shuts down. It then waits for its withdrawals and tenures.
	leaveBy     time.Time
	withdrawals atomic.Int64
}

type pendingHandover struct {
	tenure   *session.Tenure
	deadline time.Time
}

func newDriver[L Log](host *Host[L], opened *session.Session) *driver[L] {
	return &driver[L]{
		host:      host,
		session:   opened,
		reports:   newQueue[*pb.ReplicaReport](),
		assigned:  map[string]owner[L]{},
		dirty:     map[string]bool{},
		receivers: map[string]string{},
		handovers: map[string]pendingHandover{},
		undeleted: map[Shard]bool{},
		tenures:   map[lease.Key]bool{},
	}
}

// run returns nil once the node has left after the end of ctx, or else why it cannot go on. The
// caller closes the session.
func (d *driver[L]) run(ctx context.Context) error {
	defer d.keepOnly(nil)
	sending, stopSending := context.WithCancel(d.session.Context())
	defer stopSending()
	go func() {
		if err := d.sendReports(sending); err != nil {
			d.host.fail(err)
		}
	}()
	events := newQueue[session.Event]()
	go func() {
		for event := range d.session.Events() {
			events.push(event)
		}
	}()
	stop, deadlines := ctx.Done(), time.Tick(deadlineInterval)
	lags, progress := time.Tick(lagInterval), time.Tick(progressInterval)
	for !d.hasLeft() {
		select {
		case err := <-d.host.failure:
			return err
		case <-stop:
			stop = nil
			d.leave()
		case <-events.ready:
			for _, event := range events.take() {
				if err := d.onEvent(event); err != nil {
					return err
				}
			}
		case <-d.host.woken.ready:
			d.markDirty(slices.Values(d.host.woken.take()))
		case <-deadlines:
			d.markDirty(maps.Keys(d.handovers))
			d.markDirty(maps.Keys(d.receivers))
		case <-lags:
			d.reportEach((*core[L]).checkFollowers)
		case <-progress:
			d.reportEach((*core[L]).takeProgress)
			d.markDirty(maps.Keys(d.assigned))
			for shard := range d.undeleted {
				d.delete(shard)
			}
		}
		d.settleDirty()
	}
	return nil
}

func (d *driver[L]) isLeaving() bool { return !d.leaveBy.IsZero() }

// leave withdraws from all shards, which makes the servers order their handovers.
func (d *driver[L]) leave() {
	d.leaveBy = time.Now().Add(leaveTimeout)
	for name := range d.assigned {
		d.withdraw(name)
	}
}

func (d *driver[L]) withdraw(name string) {
	d.withdrawals.Add(1)
	d.session.Withdraw(name, func(error) {
		d.withdrawals.Add(-1)
		d.host.woken.push(name)
	})
}

func (d *driver[L]) hasLeft() bool {
	// Without a lease there is nothing to hand over.
	return d.isLeaving() && (d.withdrawals.Load() == 0 && len(d.tenures) == 0 ||
		d.session.Left() == 0 || time.Now().After(d.leaveBy))
}

func (d *driver[L]) onEvent(event session.Event) error {
	switch event.Kind {
	case lease.SessionLost:
		return d.session.Err()
	case session.ReplicaStanding:
		d.keepOnly(event.Orders)
	case lease.Lost, lease.StandBy:
		delete(d.tenures, event.Key)
		if d.handovers[event.Key.Group].tenure == event.Tenure {
			delete(d.handovers, event.Key.Group)
		}
	case lease.Poll:
		d.tenures[event.Key] = true
		d.onPoll(event)
	default:
		if event.Tenure != nil {
			d.tenures[event.Key] = true
			d.onTenureEvent(event)
		}
	}
	for _, order := range event.Orders {
		if order.GetDelete() != nil {
			d.delete(shardOf(order.GetDelete()))
		} else if order.GetHost() != nil {
			if err := d.assign(order.GetHost()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *driver[L]) onPoll(event session.Event) {
	replica := d.assigned[event.Key.Group].replica
	if event.ShardID != nil {
		replica, _ = d.host.Replica(Shard{event.Key.Group, *event.ShardID})
	}
	if replica == nil {
		return
	}
	_ = replica.update(func(core *core[L]) error {
		answer := core.poll(event.Token)
		answer.Tenure = event.Key.ID()
		d.report(&pb.ReplicaReport{Kind: &pb.ReplicaReport_Answer{Answer: answer}})
		return nil
	})
	d.dirty[event.Key.Group] = true
}

func (d *driver[L]) onTenureEvent(event session.Event) {
	name, tenure := event.Key.Group, event.Tenure
	if event.Kind == lease.Revoked {
		// Even a shard that has ended waits for its release.
		defer tenure.Release(nil)
	}
	replica := d.assigned[name].replica
	if replica == nil {
		return
	}
	_ = replica.update(func(core *core[L]) error {
		switch event.Kind {
		case lease.Elected:
			// The poll has shown that this copy lacks nothing.
			tenure.Ready(0)
		case lease.Activated:
			replica.tenure = tenure
		case lease.Draining:
			core.drain(tenure.Token(), event.Successor)
			d.handovers[name] = pendingHandover{tenure, time.Now().Add(handoverTimeout)}
		case lease.Continue:
			core.resume()
			delete(d.handovers, name)
		case lease.Revoked:
			core.stop(tenure.Token())
			delete(d.handovers, name)
		}
		return nil
	})
	d.dirty[name] = true
}

func (d *driver[L]) assign(assignment *pb.Assignment) error {
	shard, slots := shardOf(assignment.GetShard()), slotsOf(assignment.GetSlots())
	delete(d.undeleted, shard)
	replica, err := d.host.open(shard)
	if err != nil {
		return err
	}
	if d.assigned[shard.Name].replica != replica {
		d.unassign(shard.Name)
	}
	_ = replica.update(func(core *core[L]) error { return core.assign(assignment) })
	if !assignment.GetIsForming() {
		d.host.route(slots, replica)
	}
	d.assigned[shard.Name] = owner[L]{slots, replica}
	d.dirty[shard.Name] = true
	// A report to stand may have overtaken the withdrawal.
	if d.isLeaving() && assignment.Standing != nil {
		d.withdraw(shard.Name)
	}
	return nil
}

// unassign stops leading and following a shard. Its data stays.
func (d *driver[L]) unassign(name string) {
	owner, ok := d.assigned[name]
	if !ok {
		return
	}
	_ = owner.replica.update(func(core *core[L]) error {
		core.unassign()
		return nil
	})
	d.host.unroute(owner.slots, owner.replica)
	delete(d.assigned, name)
	delete(d.handovers, name)
	delete(d.receivers, name)
}

// keepOnly unassigns the copies that these orders do not assign.
func (d *driver[L]) keepOnly(orders []*pb.ReplicaOrder) {
	kept := map[Shard]bool{}
	for _, order := range orders {
		kept[shardOf(order.GetHost().GetShard())] = true
	}
	for name, owner := range d.assigned {
		if !kept[owner.replica.shard] {
			d.unassign(name)
		}
	}
}

func (d *driver[L]) delete(shard Shard) {
	if owner, ok := d.assigned[shard.Name]; ok && owner.replica.shard == shard {
		d.unassign(shard.Name)
	}
	// A copy that cannot be deleted yet must not stop the node's other shards.
	if err := d.host.delete(shard); err != nil {
		d.host.logger.Warn("quorate: cannot delete a copy; trying again",
			"shard", shard.Name, "error", err)
		d.undeleted[shard] = true
		return
	}
	delete(d.undeleted, shard)
	d.report(&pb.ReplicaReport{Kind: &pb.ReplicaReport_Deleted{Deleted: shard.proto()}})
}

func (d *driver[L]) report(report *pb.ReplicaReport) {
	if report != nil {
		d.reports.push(report)
	}
}

func (d *driver[L]) reportEach(due func(*core[L]) *pb.ReplicaReport) {
	for _, owner := range d.assigned {
		_ = owner.replica.update(func(core *core[L]) error {
			d.report(due(core))
			return nil
		})
	}
}

func (d *driver[L]) markDirty(names iter.Seq[string]) {
	for name := range names {
		d.dirty[name] = true
	}
}

func (d *driver[L]) settleDirty() {
	for giver, receiver := range d.receivers {
		if d.dirty[receiver] {
			d.dirty[giver] = true
		}
	}
	for name := range d.dirty {
		if replica := d.assigned[name].replica; replica != nil {
			_ = replica.update(func(*core[L]) error { return d.settle(replica) })
		}
	}
	clear(d.dirty)
}

// settle does what has become possible for a locked copy: gives slots away, reports, and ends a
// handover.
func (d *driver[L]) settle(replica *Replica[L]) error {
	name, core := replica.shard.Name, replica.core
	d.give(replica)
	var published *pb.ProposedConfiguration
	if !d.isLeaving() {
		published = &pb.ProposedConfiguration{Endpoints: d.host.options.Endpoints}
	}
	for {
		report, err := core.nextReport(published)
		if err != nil {
			return err
		}
		if report == nil {
			break
		}
		d.report(report)
	}
	if handover, ok := d.handovers[name]; ok {
		switch isOverdue := time.Now().After(handover.deadline); {
		case core.isDrained(), isOverdue && d.isLeaving():
			core.stop(handover.tenure.Token())
			handover.tenure.Release(nil)
			delete(d.handovers, name)
		case isOverdue:
			core.resume()
			handover.tenure.Decline()
			delete(d.handovers, name)
		}
	}
	replica.isAwaited = core.isDraining() || core.assignment.GetChange() != nil ||
		slices.Contains(slices.Collect(maps.Values(d.receivers)), name)
	return nil
}

// give moves the slots of a split or a merge out of a locked copy, if it is to.
func (d *driver[L]) give(giver *Replica[L]) {
	name, to := giver.shard.Name, giver.core.receiver()
	delete(d.receivers, name)
	switch {
	case to == nil || giver.core.givingStage() == abandoned:
		return
	case d.host.mover == nil:
		// The set has lost its fixed slots. The servers call the change off after a while.
		d.host.logger.Error("quorate: cannot split or merge: the storage is no replica.SlotMover",
			"shard", name)
		giver.core.refuseToGive()
		return
	}
	d.receivers[name] = to.GetName()
	// Only this goroutine ever holds two of these locks.
	receiver := d.assigned[to.GetName()].replica
	if receiver != nil && receiver.shard == shardOf(to) {
		_ = receiver.update(func(core *core[L]) error {
			receiver.isAwaited = true
			return giver.core.give(core, d.host.mover, clock.Now())
		})
	}
}

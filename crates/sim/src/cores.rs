//! The SDK's two cores, with a tap on their inputs, from which `sdk/vectors` is made.
//!
//! Inputs are kept per thread, and only inside [`inputs_of`]. Methods that change nothing are
//! reached through `Deref`.

use std::cell::RefCell;
use std::io;
use std::ops::Deref;
use std::time::Duration;

use quorate_client::lease::{DirectiveKind, LeaseCore, LeaseEvent, StandingTenure, TenureId};
use quorate_client::replica::{ReplicaCore, ReplicaLog};
use quorate_types::{
    Assignment, ContenderSpec, DataPosition, DirectiveSeq, DriftBound, FencingToken, Member,
    NodeName, PollAnswer, ReplicaReport, Revision, Slots, Time,
};

/// A call of a [`LeaseCore`], with its arguments.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each is named after its method")]
pub enum LeaseInput {
    New(DriftBound),
    KeepAliveSent(Time),
    KeepAliveAnswered(u64, Duration, DirectiveSeq),
    Directive(DirectiveSeq, TenureId, DirectiveKind),
    OtherDirective(DirectiveSeq),
    Standing(DirectiveSeq, Vec<StandingTenure>),
    BeginRelease(TenureId),
    SessionGone,
    Close,
    Poll(Time),
}

/// A call of a [`ReplicaCore`], with its arguments. A call that may write also has the position of
/// the log after it.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each is named after its method")]
pub enum ReplicaInput {
    New(Member, DataPosition, Revision),
    Assign(Box<Assignment>),
    Unassign,
    Poll(FencingToken),
    Follow(FencingToken, u64, DataPosition),
    Write(u32, DataPosition),
    RemoveGarbage(DataPosition),
    NoteFollower(Member, DataPosition),
    Drain(FencingToken, Option<NodeName>),
    Resume,
    Stop(FencingToken),
    Give(usize, Time, DataPosition),
    NextReport,
    CheckFollowers,
}

/// The inputs of a run.
#[derive(Debug, Default)]
pub struct Inputs {
    /// For each session.
    pub leases: Vec<Vec<LeaseInput>>,
    /// In their order, each with the number of its copy.
    pub replicas: Vec<(usize, ReplicaInput)>,
}

thread_local! {
    static INPUTS: RefCell<Option<Inputs>> = const { RefCell::new(None) };
}

/// Runs a world, and returns what its cores were given.
pub fn inputs_of(run: impl FnOnce()) -> Inputs {
    INPUTS.set(Some(Inputs::default()));
    run();
    INPUTS.take().expect("captures are not nested")
}

fn capture<T: Default>(note: impl FnOnce(&mut Inputs) -> T) -> T {
    INPUTS.with_borrow_mut(|inputs| inputs.as_mut().map(note).unwrap_or_default())
}

#[derive(Debug)]
pub(crate) struct Lease {
    core: LeaseCore,
    number: usize,
}

impl Deref for Lease {
    type Target = LeaseCore;

    fn deref(&self) -> &LeaseCore {
        &self.core
    }
}

impl Lease {
    pub(crate) fn new(drift: DriftBound) -> Self {
        let number = capture(|inputs| {
            inputs.leases.push(vec![LeaseInput::New(drift)]);
            inputs.leases.len() - 1
        });
        let core = LeaseCore::new(drift);
        Self { core, number }
    }

    fn tap(&mut self, input: impl FnOnce() -> LeaseInput) -> &mut LeaseCore {
        capture(|inputs| inputs.leases[self.number].push(input()));
        &mut self.core
    }

    pub(crate) fn keep_alive_sent(&mut self, now: Time) -> u64 {
        self.tap(|| LeaseInput::KeepAliveSent(now))
            .keep_alive_sent(now)
    }

    pub(crate) fn keep_alive_answered(&mut self, seq: u64, ttl: Duration, newest: DirectiveSeq) {
        self.tap(|| LeaseInput::KeepAliveAnswered(seq, ttl, newest))
            .keep_alive_answered(seq, ttl, newest);
    }

    pub(crate) fn on_directive(
        &mut self,
        seq: DirectiveSeq,
        tenure: TenureId,
        kind: DirectiveKind,
    ) {
        self.tap(|| LeaseInput::Directive(seq, tenure.clone(), kind.clone()))
            .on_directive(seq, tenure, kind);
    }

    pub(crate) fn on_other_directive(&mut self, seq: DirectiveSeq) -> bool {
        self.tap(|| LeaseInput::OtherDirective(seq))
            .on_other_directive(seq)
    }

    pub(crate) fn on_standing(&mut self, seq: DirectiveSeq, tenures: Vec<StandingTenure>) {
        self.tap(|| LeaseInput::Standing(seq, tenures.clone()))
            .on_standing(seq, tenures);
    }

    pub(crate) fn begin_release(&mut self, tenure: &TenureId) {
        self.tap(|| LeaseInput::BeginRelease(tenure.clone()))
            .begin_release(tenure);
    }

    pub(crate) fn session_gone(&mut self) {
        self.tap(|| LeaseInput::SessionGone).session_gone();
    }

    pub(crate) fn close(&mut self) {
        self.tap(|| LeaseInput::Close).close();
    }

    pub(crate) fn poll(&mut self, now: Time) -> Vec<LeaseEvent> {
        self.tap(|| LeaseInput::Poll(now)).poll(now)
    }
}

#[derive(Debug)]
pub(crate) struct Replica<L> {
    core: ReplicaCore<L>,
    number: usize,
}

impl<L> Deref for Replica<L> {
    type Target = ReplicaCore<L>;

    fn deref(&self) -> &ReplicaCore<L> {
        &self.core
    }
}

impl<L: ReplicaLog> Replica<L> {
    pub(crate) fn new(node: NodeName, log: L) -> Self {
        let number = capture(|inputs| inputs.replicas.len());
        let (position, confirmed) = (log.position(), log.confirmed());
        let core = ReplicaCore::new(node, log);
        let (member, mut replica) = (core.member().clone(), Self { core, number });
        replica.tap(|| ReplicaInput::New(member, position, confirmed));
        replica
    }

    fn tap(&mut self, input: impl FnOnce() -> ReplicaInput) -> &mut ReplicaCore<L> {
        capture(|inputs| inputs.replicas.push((self.number, input())));
        &mut self.core
    }

    /// For a call that has just been made, and may have written.
    fn tap_write(&mut self, input: impl FnOnce(DataPosition) -> ReplicaInput) {
        let stored = self.log().position();
        self.tap(|| input(stored));
    }

    pub(crate) fn assign(&mut self, assignment: Assignment) -> io::Result<()> {
        self.tap(|| ReplicaInput::Assign(Box::new(assignment.clone())))
            .assign(assignment)
    }

    pub(crate) fn unassign(&mut self) {
        self.tap(|| ReplicaInput::Unassign).unassign();
    }

    pub(crate) fn poll(&mut self, token: FencingToken) -> PollAnswer {
        self.tap(|| ReplicaInput::Poll(token)).poll(token)
    }

    pub(crate) fn follow(
        &mut self,
        token: FencingToken,
        end: u64,
        store: impl FnOnce(&mut L) -> io::Result<()>,
    ) -> io::Result<bool> {
        let followed = self.core.follow(token, end, store);
        self.tap_write(|stored| ReplicaInput::Follow(token, end, stored));
        followed
    }

    pub(crate) fn write(
        &mut self,
        slot: u32,
        append: impl FnOnce(&mut L) -> io::Result<()>,
    ) -> io::Result<Option<DataPosition>> {
        let written = self.core.write(slot, append);
        self.tap_write(|stored| ReplicaInput::Write(slot, stored));
        written
    }

    pub(crate) fn remove_garbage(
        &mut self,
        remove: impl FnOnce(&mut L, Slots) -> io::Result<()>,
    ) -> io::Result<bool> {
        let removed = self.core.remove_garbage(remove);
        self.tap_write(ReplicaInput::RemoveGarbage);
        removed
    }

    pub(crate) fn note_follower(&mut self, follower: &Member, position: DataPosition) {
        self.tap(|| ReplicaInput::NoteFollower(follower.clone(), position))
            .note_follower(follower, position);
    }

    pub(crate) fn drain(&mut self, token: FencingToken, successor: Option<NodeName>) {
        self.tap(|| ReplicaInput::Drain(token, successor.clone()))
            .drain(token, successor);
    }

    pub(crate) fn resume(&mut self) {
        self.tap(|| ReplicaInput::Resume).resume();
    }

    pub(crate) fn stop(&mut self, token: FencingToken) {
        self.tap(|| ReplicaInput::Stop(token)).stop(token);
    }

    pub(crate) fn give(&mut self, receiver: &mut Self, now: Time) -> io::Result<()> {
        let given = self.core.give(&mut receiver.core, now);
        self.tap(|| ReplicaInput::Give(receiver.number, now, receiver.log().position()));
        given
    }

    pub(crate) fn next_report(&mut self) -> io::Result<Option<ReplicaReport>> {
        self.tap(|| ReplicaInput::NextReport)
            .next_report(Some(&ContenderSpec::default()))
    }

    pub(crate) fn check_followers(&mut self) -> Option<ReplicaReport> {
        self.tap(|| ReplicaInput::CheckFollowers).check_followers()
    }
}

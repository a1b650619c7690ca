//! The SDK of Quorate: sessions, contending, leadership checks, watches, administration.
//!
//! Start with [`Node::lead`], which runs your work while this process leads a group.
//!
//! Below it is the [`Session`], for a process that answers polls or declines handovers itself. It
//! contends for any number of groups, and follows one stream of [`SessionEvent`]s. Before each act as a leader it calls [`Leadership::check`], and it
//! sends [`Leadership::fencing_token`] along:
//!
//! ```no_run
//! use quorate_client::{Client, ClientOptions, ContenderSpec, GroupName, NodeName, NodeSpec};
//! use quorate_client::{SessionEvent, SessionOptions};
//!
//! # async fn run_job(_: quorate_client::FencingToken) {}
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect(["127.0.0.1:2379"], ClientOptions::default()).await?;
//! let node = NodeSpec::new(NodeName::new("store-1")?);
//! let (session, mut events) = client.open_session(SessionOptions::for_node(node)).await?;
//! session.contend([(GroupName::new("orders/1")?, ContenderSpec::default())]).await?;
//! while let Some(event) = events.next().await {
//!     match event {
//!         SessionEvent::Active { leadership, .. } => {
//!             tokio::spawn(async move {
//!                 while leadership.check() {
//!                     run_job(leadership.fencing_token()).await;
//!                 }
//!             });
//!         }
//!         SessionEvent::HandoverRequested { leadership, .. } => {
//!             // Finish the writes in flight first. `check()` is false as soon as this is called.
//!             leadership.release(None).await?;
//!         }
//!         _ => {}
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Deliberately absent: any decision about who leads. The servers decide; [`lease`] tracks how long
//! a decision may be relied on.

mod backoff;
mod client;
mod clock;
mod deadline;
// It keeps its files private by their modes.
#[cfg(unix)]
pub mod divergence;
mod erased;
mod error;
#[cfg(test)]
mod fake;
mod fence;
pub mod kv;
mod leadership;
pub mod lease;
mod login;
mod node;
pub mod replica;
mod router;
mod session;
mod shards;
mod steps;
mod tokens;
mod watch;

pub use client::{Client, ClientOptions, TlsFiles, default_endpoints};
pub use clock::now as boot_time;
pub use error::{Error, ErrorKind};
pub use fence::{Fence, FenceError};
pub use kv::{KeyRange, Kv, Lock, Read};
pub use leadership::{Leadership, Reported};
pub use lease::LostCause;
pub use node::{CampaignOptions, Node, NodeOptions, Prepare, Run};
pub use quorate_types::{
    Assignment, ClusterIdentity, ClusterMode, DataId, DataPosition, DriftBound, EPHEMERAL_LABEL,
    FencingToken, GroupName, HostedShard, Lag, MaintenanceWindow, Member, NameError, NodeHealth,
    NodeName, OperationLimits, OperationNumber, OperationOrder, OperationPacing, OperationPlan,
    OperationStage, OperationStep, PollAnswer, RECOVERY_LABEL, ReplicaDirective, ReplicaId,
    ReplicaReport, ReplicaRole, ReplicaSet, ReplicaStatus, Revision, Route, SLOTS, SessionId,
    SetChange, SetOptions, ShardId, ShardKey, ShardLeader, ShardMove, ShardOrder, ShardSpec, Slots,
    StepCondition, StepOrder, StepOutcome, StepPlace, StepReport, TenureNumber, Time, slot_of,
};
pub use quorate_types::{FIRST_PRIMARY_LABEL, PRIMARY_ROLE, ROLE_LABEL, STEPS_DOWN_LABEL};
pub use quorate_wire::api;
pub use quorate_wire::api::{
    AccessGrant, AccessRole, Action, ApiError, ApiErrorKind, Cause, ContenderSpec, DeposeQuorum,
    ElectionPolicy, FaultReport, GroupSpec, GroupState, GroupView, NodeAdmission, NodeSpec,
    OverduePolicy, Phase, Position, Predecessor, ProposedConfiguration, SessionKey, TenureId,
    TransferMode,
};
pub use quorate_wire::{ClientIdentity, ClientTls, ProofError, ProofKeys, TenureProof};
pub use router::Router;
pub use session::{Contention, Session, SessionEvent, SessionEvents, SessionOptions};
// For the simulator; not part of the stable API.
#[doc(hidden)]
pub use shards::tracker::{ShardEvent, ShardTracker};
pub use steps::{Offered, StepProgress};
pub use watch::{GroupWatch, WatchEvent};

/// Compiles the samples of the manual.
#[cfg(doctest)]
#[doc = include_str!("../../../README.md")]
#[doc = include_str!("../../../docs/guides/sdk.md")]
#[doc = include_str!("../../../docs/guides/shards.md")]
#[doc = include_str!("../../../docs/guides/replica-sets.md")]
struct Manual;

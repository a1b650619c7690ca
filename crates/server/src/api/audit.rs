//! Reads the audit log from this server's files, and proves what is in it. An answer has no gap:
//! damage gives an error, on which clients ask another server.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coord::State;
use quorate_record::{Checkpoint, Item, KeyHistory, Subject};
use quorate_replica::admission::Use;
use quorate_storage::{RecordNames, RecordReader};
use quorate_types::{Action, Principal};
use quorate_wire::api::{
    ApiError, ApiErrorKind, ListKeys, ProveRecord, ProvenRecord, ReadRecord, RecordPage,
    RecordProof,
};

use super::team_view::TeamView;
use super::{Caller, NativeApi, REACH_TIMEOUT, refusal};
use crate::admission::blocking::read_aside;
use crate::audit::notes::endorse_keys;
use crate::context::CallContext;
use crate::publish::Version;

/// Most pages that are searched for a name in one call, so that each ends soon.
const PAGES_TOGETHER: usize = 8;

const ENDORSEMENT_TIME: std::time::Duration = std::time::Duration::from_millis(1_500);

/// Items with their numbers, and where to read on.
type Found = (Vec<(u64, Vec<u8>)>, u64);

fn is_about(item: &[u8], about: &Subject) -> bool {
    // The client says so if it cannot read an item either.
    Item::decode(item)
        .and_then(|it| it.subjects())
        .map_or(true, |it| it.contains(about))
}

/// Reads on until it finds something. The error is the number of a damaged item.
fn find(
    reader: &RecordReader,
    names: &BTreeMap<u64, RecordNames>,
    request: &ReadRecord,
    team: Option<&TeamView>,
) -> Result<Found, u64> {
    let (mut next, items_max) = (request.from, request.items_max.max(1) as usize);
    let about = request.about.as_ref();
    for _ in 0..PAGES_TOGETHER {
        while let Some(names) = names
            .get(&next)
            .filter(|it| about.is_some_and(|about| it.lacks(&reader.folder, about)))
        {
            next = names.end;
        }
        if next >= reader.tree.size() {
            break;
        }
        let mut items = reader.read(next, about.map_or(items_max, |_| usize::MAX));
        if items.is_empty() {
            return Err(next);
        }
        let numbers = next..next + items.len() as u64;
        next = numbers.end;
        if let Some(team) = team {
            for (number, item) in numbers.clone().zip(&mut items) {
                *item = team.redact(item).map_err(|_| number)?;
            }
        }
        let mut found = numbers
            .zip(items)
            .filter(|(_, it)| about.is_none_or(|about| is_about(it, about)));
        let page: Vec<_> = found.by_ref().take(items_max).collect();
        if !page.is_empty() {
            return Ok((page, found.next().map_or(next, |(number, _)| number)));
        }
    }
    Ok((Vec::new(), next))
}

fn behind(message: impl Into<String>) -> ApiError {
    ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(300)
}

impl NativeApi {
    pub(super) async fn audit_reader(&self, state: &State) -> Result<RecordReader, ApiError> {
        let reader = tokio::time::timeout(REACH_TIMEOUT, self.audit.reader(state)).await;
        reader.ok().flatten().ok_or_else(|| {
            behind("this server has not written all of the audit log yet: its disk is slow")
        })
    }

    /// Reads the files on a blocking thread, as one of the user's range reads.
    async fn read_files<T: Send + 'static>(
        &self,
        context: &CallContext,
        user: &Principal,
        reader: &RecordReader,
        work: impl FnOnce(&RecordReader) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let (admission, reader) = (Arc::clone(&self.replica.calls.admission), reader.clone());
        let read = read_aside(admission, user.clone(), context.origin, move || {
            work(&reader)
        });
        read.await.map_err(refusal::of)
    }

    pub(super) fn damaged(&self, what: &str) -> ApiError {
        self.audit.alarm.notify_one();
        behind(format!(
            "the audit log of server {} is damaged or incomplete, until another server can repair it: {what}",
            self.replica.own
        ))
    }

    /// A checkpoint that others can verify: the state must have this server's key.
    fn sign_checkpoint(&self, state: &State) -> Result<String, ApiError> {
        if state.record().tree().size() > 0 {
            self.check_key(state)?;
        }
        Ok(Checkpoint::of(self.replica.cluster, state.record().tree()).sign(&self.key))
    }

    pub(super) async fn read_record(
        &self,
        caller: &Caller,
        request: ReadRecord,
    ) -> Result<RecordPage, ApiError> {
        // The audit log names all groups.
        let version = self.view(caller, request.freshness, Some("")).await?;
        self.read_page(caller, &version, request, None).await
    }

    pub(super) async fn query_record(
        &self,
        caller: &Caller,
        request: ReadRecord,
    ) -> Result<RecordPage, ApiError> {
        let version = self.view(caller, request.freshness, None).await?;
        let team = TeamView::of(&version, &caller.principal);
        // An empty answer would pass for "nothing happened".
        if let Some((team, about)) = team.as_ref().zip(request.about.as_ref())
            && !team.may_ask(about)
        {
            crate::access::allow(&version.state, &caller.principal, Action::View, Some(""))?;
        }
        self.read_page(caller, &version, request, team).await
    }

    async fn read_page(
        &self,
        caller: &Caller,
        version: &Version,
        mut request: ReadRecord,
        team: Option<TeamView>,
    ) -> Result<RecordPage, ApiError> {
        let (state, is_whole) = (&version.state, team.is_none());
        let reader = self.audit_reader(state).await?;
        let (names, expired) = (
            self.audit.names.borrow().clone(),
            self.audit.expired_before(state),
        );
        let admission = Arc::clone(&self.replica.calls.admission);
        let read = self.read_files(&caller.context, &caller.principal, &reader, move |reader| {
            let first = reader.first_kept(expired);
            request.from = request.from.max(first);
            let found = find(reader, &names, &request, team.as_ref()).map_err(|damaged| {
                match reader.next_readable(damaged) {
                    Some(next) => format!(
                        "item {damaged} cannot be read; a query or export with --from-item {next} goes on after the damage"
                    ),
                    None => format!("the items from {damaged} on cannot be read"),
                }
            });
            let items = found.iter().flat_map(|(items, _)| items);
            let bytes = items.map(|(_, item)| item.len()).sum();
            // The page waits for its call's turn, and the next read may begin meanwhile.
            (admission.check(Use::Answer(bytes))).map(|()| (first, found, admission.memory.count_unsent(bytes)))
        });
        let (complete_from, found, _unsent) = read.await?.map_err(refusal::of)?;
        let (items, next) = found.map_err(|what| self.damaged(&what))?;
        let key_prefixes = state.record().recorded_keys().filter(|_| is_whole);
        let checkpoint = is_whole.then(|| self.sign_checkpoint(state)).transpose()?;
        Ok(RecordPage {
            items,
            next,
            complete_from,
            size: reader.tree.size(),
            is_on: state.record().is_recorded(),
            key_prefixes: key_prefixes.map(str::to_owned).collect(),
            kept_ms: state.record().kept_ms(),
            checkpoint: checkpoint.unwrap_or_default(),
        })
    }

    pub(super) async fn prove_record(
        &self,
        caller: &Caller,
        request: ProveRecord,
    ) -> Result<RecordProof, ApiError> {
        let version = self.view(caller, request.freshness, Some("")).await?;
        let reader = self.audit_reader(&version.state).await?;
        let size = reader.tree.size();
        let (asked, is_there) = match request.what {
            ProvenRecord::Item(number) => (number, number < size),
            ProvenRecord::Continues(before) => (before, (1..=size).contains(&before)),
        };
        if !is_there {
            let message =
                format!("the audit log has {size} items, so there is no proof for {asked}");
            return Err(ApiError::invalid(message));
        }
        let proof =
            self.read_files(
                &caller.context,
                &caller.principal,
                &reader,
                move |it| match request.what {
                    ProvenRecord::Item(number) => it.prove_item(number),
                    ProvenRecord::Continues(before) => it.prove_continuation(before),
                },
            );
        Ok(RecordProof {
            hashes: proof
                .await?
                .ok_or_else(|| self.damaged("its hashes give no proof"))?,
            checkpoint: self.sign_checkpoint(&version.state)?,
        })
    }

    /// The history of keys, all of which this server has endorsed.
    pub(super) async fn list_key_history(
        &self,
        caller: &Caller,
        request: ListKeys,
    ) -> Result<KeyHistory, ApiError> {
        self.view(caller, request.0, None).await?;
        endorse_keys(&self.replica, &self.key, &caller.context).await;
        // An export made before the others have signed a new key could never be verified.
        let vouched = async {
            let mut version = self.replica.version();
            while version.state.members().keys().len() > 1
                && version.state.record().key_history().awaits_endorsement()
            {
                version = self
                    .replica
                    .publisher
                    .reached(version.applied.next(), quorate_types::Revision::ZERO)
                    .await;
            }
        };
        // The others may be gone.
        let _ = tokio::time::timeout(ENDORSEMENT_TIME, vouched).await;
        let history = Some(self.replica.version().state.record().key_history().clone());
        history
            .filter(|it| it.due_from(&self.key).is_none())
            .ok_or_else(|| behind("this server has not signed the newest keys yet"))
    }

    /// The newest checkpoint whose tree can be read.
    pub(crate) async fn checkpoint(&self) -> Result<String, ApiError> {
        // Before that, its log would seem to have shrunk.
        self.replica.contact.caught_up().await?;
        let version = self.replica.version();
        self.audit_reader(&version.state).await?;
        self.sign_checkpoint(&version.state)
    }

    /// Hashes of complete subtrees over 256^`level` items each. `None` if the tree is too small.
    pub(crate) async fn hashes(
        &self,
        context: &CallContext,
        user: &Principal,
        level: u32,
        from: u64,
        count: u64,
    ) -> Result<Option<Vec<u8>>, ApiError> {
        let reader = self.audit_reader(&self.replica.version().state).await?;
        let needed = 256_u64
            .checked_pow(level)
            .and_then(|each| from.checked_add(count)?.checked_mul(each));
        if needed.is_none_or(|it| it > reader.tree.size()) {
            return Ok(None);
        }
        let hashes = self.read_files(context, user, &reader, move |it| {
            it.tile(level, from, count)
        });
        let hashes = hashes
            .await?
            .ok_or_else(|| self.damaged("the tile is wrong"))?;
        Ok(Some(hashes.iter().flat_map(|hash| hash.0).collect()))
    }
}

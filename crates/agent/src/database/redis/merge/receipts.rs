//! Detects a lost ledger from the primary's data alone, since Quorate's servers forget divergences
//! (docs/internals/failover.md#how-nothing-is-applied-twice).
//!
//! A receipt says that a ledger has outcomes for writes of a tenure. It is an empty library of
//! functions, because those are replicated and saved with the keys, but not evicted or flushed.

use std::io;

use quorate_client::divergence::Scope;

use super::super::commands::RECEIPT_HEADER;
use super::run;
use crate::resp::{Connection, Frame, Pipeline, text_of};

/// For each tenure of a tail, the name of its receipts up to the ledger's id.
fn prefixes(scope: &Scope) -> impl Iterator<Item = String> {
    let (_, start) = RECEIPT_HEADER.split_once('=').expect("it has a name");
    let tokens = scope.tenures.iter().map(|end| end.token);
    tokens.map(move |token| format!("{start}{}_{token}_", scope.shard.id))
}

/// Call it before the first outcome enters the ledger, so that no copy has that without these.
pub(super) async fn write(connection: &mut Connection, scope: &Scope, id: u64) -> io::Result<()> {
    let mut pipeline = Pipeline::default();
    for prefix in prefixes(scope) {
        // Redis refuses a library without a function.
        let code = format!(
            "#!lua name={prefix}{id}\nredis.register_function('{prefix}{id}', function() end)"
        );
        pipeline.push(&["FUNCTION", "LOAD", "REPLACE", &code]);
    }
    run(connection, pipeline).await.map(drop)
}

/// Fails if a ledger other than `id` may have had outcomes for the tail's writes.
pub(super) async fn check(connection: &mut Connection, scope: &Scope, id: u64) -> io::Result<()> {
    for prefix in prefixes(scope) {
        let (own, mut pipeline) = (format!("{prefix}{id}"), Pipeline::default());
        pipeline.push(&["FUNCTION", "LIST", "LIBRARYNAME", &format!("{prefix}*")]);
        let is_own = |library: &Frame| matches!(library, Frame::Array(fields) if fields.iter().any(|field| text_of(field) == own));
        let listed = run(connection, pipeline).await?;
        if !matches!(listed, Frame::Array(libraries) if libraries.iter().all(is_own)) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "the leader has lost the ledger of an earlier merge or discard, so writes could be decided twice; compare `export` with the data, then `discard`",
            ));
        }
    }
    Ok(())
}

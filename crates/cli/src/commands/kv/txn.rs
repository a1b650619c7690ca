//! `quorate kv txn`.

use std::path::Path;

use anyhow::Context as _;
use quorate_client::Kv;
use quorate_client::kv::pb::response_op::Response;
use quorate_client::kv::{pb, revision_of};
use serde::Serialize;

use super::encoding::Encoding;
use super::script::Script;
use super::{Pair, count_of};
use crate::context::Context;
use crate::exit::Code;
use crate::input::read_text;
use crate::output;

#[derive(Serialize)]
struct Outcome {
    revision: u64,
    succeeded: bool,
    results: Vec<Done>,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Done {
    Get {
        count: i64,
        more: bool,
        pairs: Vec<Pair>,
    },
    Put {
        previous: Option<Pair>,
    },
    Del {
        deleted: i64,
        previous: Vec<Pair>,
    },
    Txn(Outcome),
}

impl Script {
    pub(super) async fn run(
        &self,
        context: &Context,
        kv: &Kv,
        encoding: Encoding,
    ) -> anyhow::Result<u8> {
        let request = if *self == Self::default() {
            let text =
                read_text(Path::new("-")).context("read the transaction from standard input")?;
            Self::from_lines(&text)?.request(encoding)?
        } else {
            self.request(encoding)?
        };
        let has_else = !request.failure.is_empty();
        let outcome = outcome(kv.txn(request).await?, encoding);
        context.print(&outcome, print)?;
        if outcome.succeeded || has_else {
            return Ok(0);
        }
        Ok(Code::Conflict as u8)
    }
}

fn outcome(answer: pb::TxnResponse, encoding: Encoding) -> Outcome {
    let pairs = |pairs: &[pb::KeyValue]| -> Vec<Pair> {
        pairs.iter().map(|pair| Pair::of(pair, encoding)).collect()
    };
    let results = answer.responses.into_iter().filter_map(|response| {
        Some(match response.response? {
            Response::ResponseRange(range) => Done::Get {
                count: range.count,
                more: range.more,
                pairs: pairs(&range.kvs),
            },
            Response::ResponsePut(put) => Done::Put {
                previous: put.prev_kv.map(|pair| Pair::of(&pair, encoding)),
            },
            Response::ResponseDeleteRange(del) => Done::Del {
                deleted: del.deleted,
                previous: pairs(&del.prev_kvs),
            },
            Response::ResponseTxn(txn) => Done::Txn(outcome(txn, encoding)),
        })
    });
    Outcome {
        revision: revision_of(answer.header.as_ref()),
        succeeded: answer.succeeded,
        results: results.collect(),
    }
}

fn print(outcome: &Outcome) -> anyhow::Result<()> {
    let part = if outcome.succeeded {
        "the conditions held"
    } else {
        "the conditions did not hold"
    };
    output::line(format!("{part}; revision {}", outcome.revision))?;
    for done in &outcome.results {
        match done {
            Done::Get { pairs, count, .. } if pairs.is_empty() => {
                output::line(format!("get: {}", count_of(*count, "key")))?;
            }
            Done::Get { pairs, .. } => Pair::print(pairs)?,
            Done::Put { previous } => {
                output::line("put")?;
                if let Some(previous) = previous {
                    Pair::print([previous])?;
                }
            }
            Done::Del { deleted, previous } => {
                output::line(format!("deleted {}", count_of(*deleted, "key")))?;
                if !previous.is_empty() {
                    Pair::print(previous)?;
                }
            }
            Done::Txn(inner) => print(inner)?,
        }
    }
    Ok(())
}

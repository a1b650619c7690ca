//! `quorate contract`: the table of transitions that the cluster follows.

use crate::context::{Context, word};
use crate::output::{self, Table};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ContractArgs {}

impl ContractArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        context.print(&context.client()?.contract().await?, |contract| {
            let (min, max) = (contract.version_min, contract.version_max);
            output::line(format!("contract versions {min} to {max}"))?;
            Table::of(&contract.transitions)
                .column("FROM", |row| word(&row.from))
                .column("TO", |row| word(&row.to))
                .column("CAUSE", |row| word(&row.cause))
                .column("INITIATOR", |row| &row.initiator)
                .column("APPROVAL", |row| &row.approval)
                .column("REQUIRES", |row| &row.requires)
                .print()
        })
    }
}

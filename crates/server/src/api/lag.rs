//! Takes the reports of managed databases' agents.

use quorate_types::Action;
use quorate_wire::api::{ApiError, Done, ReplicaLag, ReportLag};

use super::{Caller, NativeApi, no_group};

const REPLICAS_MAX: usize = 32;
const TEXT_BYTES_MAX: usize = 4_096;

fn text_bytes(replica: &ReplicaLag) -> usize {
    let texts = [&replica.role, &replica.address].into_iter();
    texts
        .chain(&replica.warnings)
        .map(|text| text.len() + 1)
        .sum()
}

impl NativeApi {
    pub(super) async fn report_lag(
        &self,
        caller: &Caller,
        report: ReportLag,
    ) -> Result<Done, ApiError> {
        let (state, shard) = (&self.replica.version().state, report.shard);
        crate::access::allow(
            state,
            &caller.principal,
            Action::Contend,
            Some(shard.as_str()),
        )?;
        (state.shard_reader().shard(&shard)).ok_or_else(|| no_group(&shard))?;
        let is_long = |replica| text_bytes(replica) > TEXT_BYTES_MAX;
        if report.replicas.len() > REPLICAS_MAX || report.replicas.iter().any(is_long) {
            return Err(ApiError::invalid(format!(
                "a report has at most {REPLICAS_MAX} replicas, each with {TEXT_BYTES_MAX} bytes of text"
            )));
        }
        if let Some(own) = report.replicas.first().filter(|_| report.has_served_on) {
            self.history.note_served_on(&shard, &own.node);
        }
        self.problems.reports.note(shard, report.replicas);
        Ok(Done {
            revision: state.revision(),
        })
    }
}

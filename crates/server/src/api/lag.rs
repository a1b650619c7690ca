//! The roles and the lag that databases' agents report to this server, for its console.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_types::{Action, GroupName};
use quorate_wire::api::{ApiError, Done, ReplicaLag, ReportLag};

use super::{Caller, NativeApi, no_group};
use crate::lock;

const KEPT: Duration = Duration::from_secs(15);
const REPLICAS_MAX: usize = 32;
const ROLE_BYTES_MAX: usize = 16;

type Reports = BTreeMap<GroupName, (Instant, Vec<ReplicaLag>)>;

#[derive(Default)]
pub(crate) struct Lags(Mutex<Reports>);

impl Lags {
    pub(super) fn of(&self, shard: &GroupName) -> Option<Vec<ReplicaLag>> {
        lock(&self.0)
            .get(shard)
            .filter(|it| it.0.elapsed() < KEPT)
            .map(|it| it.1.clone())
    }
}

impl NativeApi {
    pub(super) async fn report_lag(
        &self,
        caller: &Caller,
        report: ReportLag,
    ) -> Result<Done, ApiError> {
        let state = &self.replica.version().state;
        crate::access::allow(
            state,
            &caller.principal,
            Action::Contend,
            Some(report.shard.as_str()),
        )?;
        state
            .shard_reader()
            .shard(&report.shard)
            .ok_or_else(|| no_group(&report.shard))?;
        if report.replicas.len() > REPLICAS_MAX
            || report
                .replicas
                .iter()
                .any(|it| it.role.len() > ROLE_BYTES_MAX)
        {
            return Err(ApiError::invalid(format!(
                "a report has at most {REPLICAS_MAX} replicas, with roles of {ROLE_BYTES_MAX} bytes"
            )));
        }
        let mut reports = lock(&self.lags.0);
        if reports
            .insert(report.shard, (Instant::now(), report.replicas))
            .is_none()
        {
            reports.retain(|_, it| it.0.elapsed() < KEPT);
        }
        Ok(Done {
            revision: state.revision(),
        })
    }
}

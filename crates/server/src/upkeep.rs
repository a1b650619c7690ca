//! Periodic work: summing up metrics, reloading changed certificates, and warning before they
//! expire.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use crate::metrics::Metrics;
use crate::stop::ErrorChain;
use crate::tls::{Port, Ports};
use crate::{clock, tasks};

const INTERVAL: Duration = Duration::from_secs(10);
/// Warn this long before a certificate expires: enough time to renew it on working days.
pub(crate) const EXPIRY_NEAR: Duration = Duration::from_secs(14 * 24 * 3_600);
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// Runs until the task is dropped; `asked` triggers a round at once.
pub(crate) async fn keep_up_forever(ports: Ports, metrics: Arc<Metrics>, asked: Arc<Notify>) {
    let mut warned = None;
    loop {
        let (looked, summed) = (ports.clone(), Arc::clone(&metrics));
        // Reading files may take long, depending on where they are.
        let looking = tasks::spawn_blocking(move || {
            summed.sum_up();
            looked.all().for_each(|port| refresh(port));
        });
        let _ = looking.await; // the server stops
        let mut is_near = false;
        for port in ports.all() {
            if let Some(left) = left(port) {
                metrics.certificate_left(port.name).set(left.as_secs_f64());
                is_near |= left < EXPIRY_NEAR;
            }
        }
        let is_due = warned.is_none_or(|at: Instant| at.elapsed() >= WARNING_INTERVAL);
        if is_near && is_due {
            warned = Some(Instant::now());
            ports.all().for_each(|port| warn(port));
        }
        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            () = asked.notified() => {}
        }
    }
}

/// Time until a port's certificate expires.
pub(crate) fn left(port: &Port) -> Option<Duration> {
    let left_ms = port.expiry()?.0.saturating_sub(clock::wall().0);
    Some(Duration::from_millis(left_ms))
}

fn refresh(port: &Port) {
    match port.refresh(clock::wall()) {
        Ok(false) => {}
        Ok(true) => tracing::info!(port = port.name, "loaded the changed certificates"),
        Err(error) => {
            let error = ErrorChain(&error);
            tracing::warn!(port = port.name, %error, "cannot use the changed certificates: keeping the previous ones");
        }
    }
}

fn warn(port: &Port) {
    if let Some(left) = left(port).filter(|left| *left < EXPIRY_NEAR) {
        let days_left = left.as_secs() / (24 * 3_600);
        tracing::warn!(
            port = port.name,
            days_left,
            "a certificate expires soon: renew it"
        );
    }
}

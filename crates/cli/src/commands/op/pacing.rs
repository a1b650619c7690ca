//! The flags that pace an operation. A plan's file has the same fields.

use quorate_client::{MaintenanceWindow, OperationPacing};
use serde::{Deserialize, Serialize};

use crate::flags::duration;

const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const DAY_MINUTES: u32 = 24 * 60;
const SETTLE_MS_DEFAULT: u64 = 30_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct PacingArgs {
    /// Pause once the first N steps are done, until `op resume`.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
    #[serde(skip_serializing_if = "Option::is_none")]
    canary: Option<u32>,
    /// Wait this long after a step before another begins.
    #[arg(long, value_name = "TIME")]
    #[serde(skip_serializing_if = "Option::is_none")]
    delay: Option<String>,
    /// How long the first restarted node must stay healthy before the next step starts. The same
    /// applies to a node that fails after its step. 30s by default; 0s turns it off.
    #[arg(long, value_name = "TIME")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) settle: Option<String>,
    /// Begin with the nodes that lead the fewest groups, and end with a database's primary.
    #[arg(long)]
    #[serde(alias = "leaders-last", skip_serializing_if = "std::ops::Not::not")]
    pub(super) leaders_last: bool,
    /// Begin steps only at these times, in UTC: `22:00-04:00`, or `mon-fri 02:00-05:00`.
    #[arg(long, value_name = "TIMES")]
    #[serde(skip_serializing_if = "Option::is_none")]
    window: Option<String>,
    /// Pause after this long without progress; 10m by default.
    #[arg(long, value_name = "TIME")]
    #[serde(alias = "wait-max", skip_serializing_if = "Option::is_none")]
    wait_max: Option<String>,
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) covers: Option<String>,
}

impl PacingArgs {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn parse(&self) -> Result<OperationPacing, String> {
        let ms = |name: &str, text: &str| {
            let time = duration(text).map_err(|error| format!("{name}: {error}"))?;
            let ms = u64::try_from(time.as_millis()).ok();
            ms.filter(|it| *it <= 30 * 24 * 3_600_000)
                .ok_or_else(|| format!("{name}: `{text}` is too long: write at most 30d"))
        };
        let mut pacing = OperationPacing::default();
        pacing.canary = self.canary.unwrap_or(0);
        pacing.leaders_last = self.leaders_last;
        pacing.covers = self.covers.clone();
        if let Some(text) = &self.delay {
            pacing.delay_ms = ms("delay", text)?;
        }
        pacing.settle_ms = match &self.settle {
            Some(text) => ms("settle", text)?,
            None => SETTLE_MS_DEFAULT,
        };
        if let Some(text) = &self.wait_max {
            pacing.wait_max_ms = ms("wait-max", text)?;
            if pacing.wait_max_ms < 1_000 {
                return Err(format!(
                    "wait-max: `{text}` is too short: write at least 1s"
                ));
            }
        }
        if let Some(text) = &self.window {
            let wrong = || {
                format!(
                    "window: `{text}` is not like `22:00-04:00` or `mon-fri,sun 02:00-05:00`, in UTC"
                )
            };
            pacing.window = Some(parse_window(&text.to_lowercase()).ok_or_else(wrong)?);
        }
        Ok(pacing)
    }
}

fn parse_window(text: &str) -> Option<MaintenanceWindow> {
    let (days, times) = match text.split_whitespace().collect::<Vec<_>>()[..] {
        [times] => (MaintenanceWindow::EVERY_DAY, times),
        [days, times] => (parse_days(days)?, times),
        _ => return None,
    };
    let minute = |text: &str| {
        let (hour, minute) = text
            .split_once(':')
            .filter(|(_, minute)| minute.len() == 2)?;
        let (hour, minute): (u8, u8) = (hour.parse().ok()?, minute.parse().ok()?);
        Some(u32::from(hour) * 60 + u32::from(minute))
            .filter(|it| minute < 60 && *it <= DAY_MINUTES)
    };
    let (opens, closes) = times.split_once('-')?;
    let (opens_minute, closes) = (minute(opens)?, minute(closes)?);
    let minutes = if closes > opens_minute {
        closes - opens_minute
    } else {
        closes + DAY_MINUTES - opens_minute
    };
    (opens_minute < DAY_MINUTES && closes != opens_minute).then_some(MaintenanceWindow {
        days,
        opens_minute,
        minutes,
    })
}

fn parse_days(text: &str) -> Option<u8> {
    let day = |name: &str| DAYS.iter().position(|it| *it == name);
    text.split(',').try_fold(0, |bits, range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let (first, last) = (day(first)?, day(last)?);
        let days = first..=first + (last + 7 - first) % 7;
        Some(days.fold(bits, |bits, day| bits | 1 << (day % 7)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_may_wrap_around_midnight_and_sunday() {
        let parsed = |text| parse_window(text).map(|it| (it.days, it.opens_minute, it.minutes));
        assert_eq!(parsed("22:00-04:30"), Some((0x7f, 1_320, 390)));
        assert_eq!(
            parsed(" sat-mon,wed  0:00-24:00"),
            Some((0b110_0101, 0, 1_440))
        );
        for wrong in [
            "",
            "22-04",
            "mon",
            "02:00-02:00",
            "24:00-01:00",
            "1:60-2:00",
            "moo 1:00-2:00",
        ] {
            assert_eq!(parsed(wrong), None, "{wrong}");
        }
    }
}

//! A plan as a file, in TOML or JSON (docs/guides/operations.md#plans).

use std::path::Path;

use quorate_client::{OperationLimits, OperationPlan, OperationStage};
use quorate_settings::Reader;
use serde::{Deserialize, Serialize};

use super::pacing::PacingArgs;
use crate::exit::Failure;
use crate::input;

/// What `--dry-run -o json` prints, and [`read`] reads.
#[derive(Serialize)]
pub(super) struct Shown<'a> {
    #[serde(flatten)]
    pub(super) plan: &'a OperationPlan,
    #[serde(skip_serializing_if = "PacingArgs::is_default")]
    pub(super) pacing: &'a PacingArgs,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PlanFile {
    title: String,
    stages: Vec<OperationStage>,
    #[serde(default)]
    limits: Limits,
    #[serde(default)]
    pacing: PacingArgs,
}

/// The limits under the names of their flags, or those of the API.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Limits {
    #[serde(alias = "max-unavailable", alias = "at_once")]
    max_unavailable: Option<u32>,
    per: Option<String>,
    per_label: Option<(String, u32)>,
    tries: Option<u32>,
    failures: u32,
    #[serde(alias = "may-strand")]
    may_strand: bool,
}

/// Parses `LABEL` or `LABEL=N`.
pub(super) fn parse_per(text: &str) -> Result<(String, u32), String> {
    let (label, most) = text.split_once('=').unwrap_or((text, "1"));
    let number = most.parse().ok().filter(|it| *it > 0);
    let most = number.ok_or_else(|| format!("`{most}` is no number above 0"))?;
    Ok((label.to_owned(), most))
}

fn parse(text: &str) -> Result<(OperationPlan, PacingArgs), String> {
    let file: PlanFile = match text.trim_start().starts_with('{') {
        true => serde_json::from_str(text).map_err(|error| error.to_string()),
        false => match Reader::of::<PlanFile>().read(text) {
            Ok(parsed) => Ok(parsed.value),
            Err(mistake) => Err(mistake.to_string()),
        },
    }?;
    let (limits, default) = (file.limits, OperationLimits::default());
    let per_label = match (limits.per, limits.per_label) {
        (Some(_), Some(_)) => return Err("write either `per` or `per_label`".into()),
        (Some(per), None) => Some(parse_per(&per).map_err(|why| format!("per: {why}"))?),
        (None, per_label) => per_label,
    };
    let plan = OperationPlan {
        title: file.title,
        stages: file.stages,
        limits: OperationLimits {
            at_once: limits.max_unavailable.unwrap_or(default.at_once),
            per_label,
            tries: limits.tries.unwrap_or(default.tries),
            failures: limits.failures,
            may_strand: limits.may_strand,
        },
    };
    Ok((plan, file.pacing))
}

pub(super) fn read(path: &Path) -> Result<(OperationPlan, PacingArgs), Failure> {
    let wrong = |why: String| Failure::usage(format!("`{}`: {why}", path.display()));
    let text = input::read_text(path).map_err(|error| wrong(error.to_string()))?;
    parse(&text).map_err(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plan_in_the_manual_survives_a_dry_run() {
        let manual = include_str!("../../../../../docs/guides/operations.md");
        let (_, sample) = manual.split_once("```toml\ntitle").unwrap();
        let sample = format!("title{}", sample.split_once("```").unwrap().0);
        let (plan, pacing) = parse(&sample).unwrap();
        assert_eq!(plan.limits.at_once, 2);
        assert_eq!(plan.limits.per_label, Some(("zone".to_owned(), 1)));
        assert_eq!(pacing.parse().unwrap().delay_ms, 30_000);
        let shown = Shown {
            plan: &plan,
            pacing: &pacing,
        };
        assert_eq!(
            parse(&serde_json::to_string(&shown).unwrap()).unwrap(),
            (plan, pacing)
        );
    }
}

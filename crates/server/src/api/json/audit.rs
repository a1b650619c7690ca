//! The audit log, from its newest line back.

use std::time::{Duration, Instant};

use quorate_record::{Item, Subject};
use quorate_storage::RecordReader;
use quorate_types::{GroupName, NodeName};
use quorate_wire::api::ApiError;
use serde::Serialize;

use super::commands::Commands;
use super::{Answer, Ask, Page, parse};
use crate::audit_lines::{Line, lines};

const ITEMS_TOGETHER: u64 = 4_096;
/// A search that takes longer returns what it has, and where to go on.
const SEARCH_TIME: Duration = Duration::from_millis(250);

/// The number of an item, and of a line in it.
type Cursor = (u64, usize);

#[derive(Serialize)]
pub(super) struct AuditPage {
    #[serde(flatten)]
    page: Page<Line>,
    is_on: bool,
    first_kept: u64,
    commands: Commands,
}

fn parse_cursor(text: &str) -> Result<Cursor, &'static str> {
    let parts = text
        .split_once('.')
        .and_then(|(item, line)| item.parse().ok().zip(line.parse().ok()));
    parts.ok_or("expected the `next` of an earlier page")
}

impl Ask {
    fn subjects(&self) -> Result<Vec<Subject>, ApiError> {
        let query = &self.query;
        let subjects = [
            parse("group", &query.group, GroupName::new)?.map(Subject::Group),
            parse("node", &query.node, NodeName::new)?.map(Subject::Node),
            (!query.user.is_empty()).then(|| Subject::User(query.user.clone())),
        ];
        Ok(subjects.into_iter().flatten().collect())
    }

    fn is_wanted(&self, line: &Line, subjects: &[Subject]) -> bool {
        let query = &self.query;
        subjects.iter().all(|it| line.is_about(it))
            && line.facts.kind.starts_with(&query.kind)
            && (self.search.is_empty()
                || (line.trace.as_ref())
                    .is_some_and(|it| self.search.len() >= 8 && it.starts_with(&self.search))
                || self.finds([&*line.text(), &line.by, line.facts.kind]))
    }

    fn search(&self, reader: &RecordReader, kept: u64, before: Cursor) -> Answer<Page<Line>> {
        let (mut page, subjects, began) = (self.empty_page(), self.subjects()?, Instant::now());
        let (firsts, names) = (
            reader.folder.firsts(),
            self.api.audit.names.borrow().clone(),
        );
        let mut end = reader
            .tree
            .size()
            .min(before.0.saturating_add(u64::from(before.1 > 0)));
        while end > kept {
            let file = firsts.iter().copied().rfind(|it| *it < end).unwrap_or(0);
            if names.get(&file).is_some_and(|names| {
                names.end >= end && subjects.iter().any(|it| names.lacks(&reader.folder, it))
            }) {
                end = file;
                continue;
            }
            let from = file.max(end.saturating_sub(ITEMS_TOGETHER));
            let mut items = reader.folder.read_from(from);
            items.truncate((end - from) as usize);
            let items = reader.proven(from, items);
            for number in (from..end).rev() {
                let item = items.get((number - from) as usize);
                let item = item.and_then(|it| Item::decode(it).ok());
                let mut wanted = (item.as_ref().and_then(|it| lines(number, it).ok()))
                    .ok_or_else(|| self.api.damaged(&format!("item {number} cannot be proven")))?
                    .enumerate()
                    .rev()
                    .filter(|(at, it)| (number, *at) < before && self.is_wanted(it, &subjects));
                if !wanted.all(|(at, line)| page.push(format!("{number}.{at}"), line.abridge())) {
                    return Ok(page);
                }
                if began.elapsed() > SEARCH_TIME && number > kept {
                    return Ok(Page {
                        next: Some(format!("{number}.0")),
                        ..page
                    });
                }
            }
            end = from;
        }
        Ok(Page { next: None, ..page })
    }

    pub(super) async fn audit(&self) -> Answer<AuditPage> {
        self.allow("")?;
        let state = &self.version.state;
        let before = parse("after", &self.query.after, parse_cursor)?.unwrap_or((u64::MAX, 0));
        let reader = self.api.audit_reader(state).await?;
        let kept = reader.first_kept(self.api.audit.expired_before(state));
        Ok(AuditPage {
            page: self.search(&reader, kept, before)?,
            is_on: state.record().is_recorded(),
            first_kept: kept,
            commands: self.audit_commands(),
        })
    }
}

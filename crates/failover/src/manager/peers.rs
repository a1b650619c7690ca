//! The other agents: their last answers, and when to ask them again.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_types::{FencingToken, NodeName, Time};

use crate::status::{Promise, Serving, Status};

#[derive(Debug, Default)]
pub(super) struct Peers {
    /// How long an answer stays fresh.
    ttl: Duration,
    /// The URL at which each is asked.
    urls: BTreeMap<NodeName, String>,
    answers: BTreeMap<NodeName, Answer>,
    /// When the peers were last asked. `None` makes the next question due.
    asked_at: Option<Time>,
    /// This node's state at the last question.
    announced: News,
}

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) status: Status,
    pub(super) asked_at: Time,
}

/// The parts of this node's status whose change the peers must learn at once.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct News {
    pub(super) stopped: FencingToken,
    pub(super) polled: FencingToken,
    pub(super) serving: Option<Serving>,
    pub(super) lineage_count: usize,
    pub(super) is_healthy: bool,
    pub(super) is_rejoining: bool,
    pub(super) is_demoted: bool,
    pub(super) is_leaving: bool,
    pub(super) link_promise: Option<Promise>,
}

impl Peers {
    pub(super) fn new(ttl: Duration) -> Self {
        Self {
            ttl,
            ..Self::default()
        }
    }

    /// Returns whether the peer or its URL is new.
    pub(super) fn dial(&mut self, node: &NodeName, url: &str) -> bool {
        self.urls.insert(node.clone(), url.into()).as_deref() != Some(url)
    }

    pub(super) fn dialled(&self) -> impl Iterator<Item = &NodeName> {
        self.urls.keys()
    }

    pub(super) fn insert(&mut self, asked_at: Time, status: Status) {
        self.answers
            .insert(status.node.clone(), Answer { status, asked_at });
    }

    pub(super) fn remove(&mut self, node: &NodeName) {
        self.urls.remove(node);
        self.answers.remove(node);
    }

    pub(super) fn forget_answers(&mut self) {
        self.answers.clear();
    }

    fn is_fresh(&self, now: Time, answer: &Answer) -> bool {
        now < answer.asked_at + self.ttl
    }

    fn fresh_answers(&self, now: Time) -> impl Iterator<Item = &Answer> {
        let answers = self.answers.values();
        answers.filter(move |answer| self.is_fresh(now, answer))
    }

    /// The answers to questions of the last TTL.
    pub(super) fn fresh(&self, now: Time) -> impl Iterator<Item = &Status> {
        self.fresh_answers(now).map(|answer| &answer.status)
    }

    /// The last answer of each peer, however old.
    pub(super) fn all(&self) -> impl Iterator<Item = &Status> {
        self.answers.values().map(|answer| &answer.status)
    }

    pub(super) fn asked_since(&self, since: Time) -> impl Iterator<Item = &Status> {
        let answers = self.answers.values();
        let recent = answers.filter(move |answer| answer.asked_at >= since);
        recent.map(|answer| &answer.status)
    }

    /// The peer that serves under the newest token.
    pub(super) fn newest_primary(&self, now: Time) -> Option<(&Answer, &Serving)> {
        let fresh = self.fresh_answers(now);
        let primaries = fresh.filter_map(|answer| Some((answer, answer.status.serving.as_ref()?)));
        primaries.max_by_key(|(_, serving)| serving.token)
    }

    /// All answers. Stale ones say nothing about their database.
    pub(super) fn statuses(&self, now: Time) -> Vec<Status> {
        let shown = |answer: &Answer| {
            let mut status = answer.status.clone();
            if !self.is_fresh(now, answer) {
                (status.role, status.position, status.serving) = (None, None, None);
                status.is_hung = false;
            }
            status
        };
        self.answers.values().map(shown).collect()
    }

    pub(super) fn ask_soon(&mut self) {
        self.asked_at = None;
    }

    pub(super) fn next_question_at(&self, interval: Duration) -> Option<Time> {
        Some(self.asked_at? + interval)
    }

    /// Notes a question if one is due, and returns whether that has news.
    pub(super) fn ask(&mut self, now: Time, news: News, interval: Duration) -> Option<bool> {
        let has_news = news != self.announced;
        if !has_news && self.next_question_at(interval).is_some_and(|at| now < at) {
            return None;
        }
        (self.asked_at, self.announced) = (Some(now), news);
        Some(has_news)
    }
}

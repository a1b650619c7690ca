//! The last outages, as the servers have measured them (docs/internals/outages.md). Only people
//! read them: no decision depends on them.

use std::sync::Arc;

use imbl::Vector;
use quorate_record::{Change, Subject};
use quorate_text::Message;
use quorate_types::{Outage, OutageCause};
use serde::{Deserialize, Serialize};

use crate::audit::plain_order;
use crate::context::Context;
use crate::event::Event;

/// The most outages that the state keeps. The audit log has the older ones.
const KEPT_MAX: usize = 500;

/// The last outages, in the order in which they were recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Arc<Outage>>", into = "Vec<Arc<Outage>>")]
pub struct OutageList(Vector<Arc<Outage>>);

// Unlike `imbl`, a `Vec` does not trust the length that a damaged snapshot claims.
impl From<Vec<Arc<Outage>>> for OutageList {
    fn from(outages: Vec<Arc<Outage>>) -> Self {
        Self(outages.into())
    }
}

impl From<OutageList> for Vec<Arc<Outage>> {
    fn from(list: OutageList) -> Self {
        list.0.into_iter().collect()
    }
}

impl OutageList {
    /// The oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<Outage>> {
        self.0.iter()
    }

    /// Adds an outage, unless another server has recorded as much of it.
    pub(super) fn record(&mut self, cx: &mut Context<'_>, outage: &Outage) {
        if let Some(place) = self.0.iter().position(|known| known.id == outage.id) {
            if self.0[place].is_over || !outage.is_over {
                return;
            }
            self.0.remove(place);
        }
        let mut outage = outage.clone();
        outage.tenures.truncate(Outage::TENURES_MAX);
        let detail_bytes = outage.detail.floor_char_boundary(Outage::DETAIL_BYTES_MAX);
        outage.detail.truncate(detail_bytes);
        cx.notes.decisions.push(audit_change(&outage));
        let outage = Arc::new(outage);
        if self.0.len() >= KEPT_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Arc::clone(&outage));
        cx.events.push(Event::OutageRecorded(outage));
    }
}

fn audit_change(outage: &Outage) -> Change {
    let groups = (outage.tenures.iter()).map(|(group, _)| Subject::Group(group.clone()));
    let node = outage.node.clone().map(Subject::Node);
    let servers = (outage.cause == OutageCause::ServersDown).then_some(Subject::Servers);
    let outage = Box::new(outage.clone());
    let on = groups.chain(node).chain(servers).collect();
    plain_order(Message::Outage { outage }, on)
}

//! The cases that can be measured, as named on the command line: `put@128`.

use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};

/// What is measured; `bench --help` explains it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// Workers repeat one operation.
    Repeat(Operation),
    Watch,
    Elect,
    Create,
    Contend,
    TakeOver,
    Leave,
    LoseZone,
    Moves,
    Failover,
    Fill,
    Flood(Flood),
}

/// What a flood consists of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flood {
    Large,
    Small,
    Txn,
    Read,
    Watch,
    List,
    Groups,
}

/// An operation that workers repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Put,
    Range,
    Serializable,
    Txn,
    KeepAlive,
    Grant,
    Revoke,
}

const NAMES: [(&str, Work); 24] = [
    ("put", Work::Repeat(Operation::Put)),
    ("range", Work::Repeat(Operation::Range)),
    ("serializable", Work::Repeat(Operation::Serializable)),
    ("txn", Work::Repeat(Operation::Txn)),
    ("keep-alive", Work::Repeat(Operation::KeepAlive)),
    ("grant", Work::Repeat(Operation::Grant)),
    ("revoke", Work::Repeat(Operation::Revoke)),
    ("watch", Work::Watch),
    ("elect", Work::Elect),
    ("create", Work::Create),
    ("contend", Work::Contend),
    ("take-over", Work::TakeOver),
    ("leave", Work::Leave),
    ("lose-zone", Work::LoseZone),
    ("moves", Work::Moves),
    ("failover", Work::Failover),
    ("fill", Work::Fill),
    ("flood-large", Work::Flood(Flood::Large)),
    ("flood-small", Work::Flood(Flood::Small)),
    ("flood-txn", Work::Flood(Flood::Txn)),
    ("flood-read", Work::Flood(Flood::Read)),
    ("flood-watch", Work::Flood(Flood::Watch)),
    ("flood-list", Work::Flood(Flood::List)),
    ("flood-groups", Work::Flood(Flood::Groups)),
];

impl Work {
    /// Whether it needs groups, which etcd does not have.
    pub(super) const fn needs_groups(self) -> bool {
        matches!(
            self,
            Self::Create
                | Self::Contend
                | Self::TakeOver
                | Self::Leave
                | Self::LoseZone
                | Self::Moves
                | Self::Flood(Flood::List | Flood::Groups)
        )
    }

    /// The number after `@` if none is given, and its maximum.
    const fn numbers(self) -> (usize, usize) {
        match self {
            Self::Create | Self::Contend | Self::TakeOver | Self::Leave => (10_000, 1_000_000),
            Self::LoseZone => (1_000, 10_000),
            Self::Moves | Self::Flood(Flood::Small) => (10_000, 10_000),
            Self::Flood(Flood::Large | Flood::Groups) => (500, 10_000),
            Self::Flood(Flood::Txn) => (200, 10_000),
            Self::Flood(Flood::Read) => (100, 10_000),
            Self::Flood(Flood::Watch) => (300, 10_000),
            Self::Flood(Flood::List) => (1_000, 10_000),
            Self::Failover => (3, 100),
            Self::Fill => (1_000_000, 2_000_000),
            _ => (128, 10_000),
        }
    }
}

/// What is measured, and a number: for most work, how many operations are outstanding at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Case {
    pub(crate) work: Work,
    pub(crate) count: usize,
}

impl Case {
    pub(super) const fn new(work: Work, count: usize) -> Self {
        Self { work, count }
    }

    pub(super) const fn repeat(operation: Operation, count: usize) -> Self {
        Self::new(Work::Repeat(operation), count)
    }

    /// The default.
    pub(crate) const ALL: [Self; 20] = [
        Self::repeat(Operation::Put, 1),
        Self::repeat(Operation::Put, 16),
        Self::repeat(Operation::Put, 128),
        Self::repeat(Operation::Put, 1000),
        Self::repeat(Operation::Range, 1),
        Self::repeat(Operation::Range, 128),
        Self::repeat(Operation::Serializable, 128),
        Self::repeat(Operation::Txn, 128),
        Self::repeat(Operation::KeepAlive, 128),
        Self::repeat(Operation::Grant, 128),
        Self::repeat(Operation::Revoke, 128),
        Self::new(Work::Watch, 100),
        Self::new(Work::Elect, 1000),
        Self::new(Work::Create, 10_000),
        Self::new(Work::Contend, 10_000),
        Self::new(Work::TakeOver, 10_000),
        Self::new(Work::Leave, 10_000),
        Self::new(Work::LoseZone, 1_000),
        Self::new(Work::Moves, 10_000),
        Self::new(Work::Failover, 3),
    ];
}

impl FromStr for Case {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, count) = match text.split_once('@') {
            Some((name, count)) => (name, Some(count)),
            None => (text, None),
        };
        let Some((_, work)) = NAMES.iter().find(|(known, _)| *known == name) else {
            let known = NAMES.map(|(known, _)| known);
            return Err(format!("`{name}` is none of {}", known.join(", ")));
        };
        let (default, max) = work.numbers();
        match count.map_or(Ok(default), str::parse) {
            Ok(count) if (1..=max).contains(&count) => Ok(Self::new(*work, count)),
            _ => Err(format!(
                "`{text}`: after `@`, expected a number from 1 to {max}"
            )),
        }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut names = NAMES.iter();
        let named = names.find(|(_, work)| *work == self.work);
        let (name, _) = named.expect("all have a name");
        write!(f, "{name}@{}", self.count)
    }
}

impl Serialize for Case {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_case_is_read_as_it_is_written() {
        for case in Case::ALL {
            assert_eq!(case.to_string().parse(), Ok(case));
        }
        assert_eq!(
            "keep-alive".parse(),
            Ok(Case::repeat(Operation::KeepAlive, 128))
        );
        assert_eq!("failover".parse(), Ok(Case::new(Work::Failover, 3)));
    }

    #[test]
    fn what_cannot_be_measured_is_named() {
        let refused = |text: &str| text.parse::<Case>().unwrap_err();
        assert!(refused("write@3").starts_with("`write` is none of put, range,"));
        for text in ["put@0", "put@x", "put@", "put@10001"] {
            assert!(refused(text).ends_with("from 1 to 10000"), "{text}");
        }
        assert!(refused("failover@101").ends_with("from 1 to 100"));
    }
}

//! The options of sets: their command, and the labels that stand for them.
//!
//! Level 4 keeps the options as labels in the specs of a set and its shards. From level 5 on,
//! stored specs have none, but those in commands may: a program of the previous release wrote them,
//! or they were proposed before the rise.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_text::Quantity;
use quorate_types::{GroupName, GroupSpec, Revision, SetOptions, ShardSpec};

use crate::command::validate::within;
use crate::context::Context;
use crate::groups::group::Group;
use crate::groups::shard_facts::ShardFacts;
use crate::level::Rule;
use crate::reply::{Outcome, done};
use crate::shards::{ShardStore, ShardWriter};

impl ShardStore {
    /// The options of the set that a group is a shard of.
    #[must_use]
    pub fn options_of(&self, group: &Group) -> SetOptions {
        let typed = self.typed_options(group).cloned();
        typed.unwrap_or_else(|| SetOptions::from_labels(&group.spec))
    }

    /// Whether agents manage a database in this group.
    #[must_use]
    pub fn is_database(&self, group: &Group) -> bool {
        let typed = self.typed_options(group);
        typed.is_some_and(|options| options.first_primary.is_some()) || group.spec.is_database()
    }

    /// A set's spec as clients read and change it: with the options that a set is created with.
    #[must_use]
    pub fn labelled_spec(&self, set: &GroupName) -> Option<ShardSpec> {
        let mut spec = self.spec_of(set)?.clone();
        if let Some(mut options) = self.options.get(set).cloned() {
            (options.is_paused, options.winner) = (false, None);
            options.write_labels(&mut spec.group);
        }
        Some(spec)
    }

    /// A group's spec, in the form to compare with that of an update.
    pub(crate) fn spec_before(&self, group: &Group, update: &GroupSpec) -> GroupSpec {
        let mut spec = GroupSpec::clone(&group.spec);
        if SetOptions::take_labels(&mut update.clone()).is_some() {
            self.options_of(group).write_labels(&mut spec);
        }
        spec
    }

    /// The default below level 5.
    pub(crate) fn set_options(&self, set: &GroupName) -> SetOptions {
        self.options.get(set).cloned().unwrap_or_default()
    }

    fn typed_options(&self, group: &Group) -> Option<&SetOptions> {
        self.options.get(&self.by_id.get(&group.id)?.set)
    }
}

impl ShardWriter<'_> {
    /// Takes the options out of a command's spec, at a level that has typed ones.
    pub(super) fn take_options(&self, spec: &mut GroupSpec) -> Option<SetOptions> {
        (self.now.has(Rule::SetOptions)).then(|| SetOptions::take_labels(spec))?
    }

    pub(super) fn update_options(
        &mut self,
        cx: &mut Context<'_>,
        set: &GroupName,
        options: &SetOptions,
        expected: Option<Revision>,
    ) -> Outcome {
        self.shards.find_set(set)?;
        if let Some(first) = self.shards.shards_of(set).first() {
            self.groups.expect_revision(*first, expected)?;
        }
        self.change_options(cx, set, options.clone());
        done()
    }

    /// Updates any group. A shard's spec with labels of options states them all, except for the
    /// fixed slots. One without leaves them alone.
    pub(crate) fn update_group(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        spec: &GroupSpec,
        expected: Option<Revision>,
    ) -> Outcome {
        self.reader().check_policy_of_shard(name, spec)?;
        let (mut spec, mut change) = (spec.clone(), None);
        if let Some(shard) = self
            .groups
            .id_of(name)
            .and_then(|id| self.shards.by_id.get(&id))
            && let Some(mut options) = self.take_options(&mut spec)
        {
            let old = self.shards.set_options(&shard.set);
            options.has_fixed_slots = old.has_fixed_slots;
            if options != old {
                // The caller's role may reach no other shard.
                within(
                    Quantity::Shards,
                    self.shards.shards_of(&shard.set).len(),
                    1,
                    1,
                )?;
                change = Some((shard.set.clone(), options));
            }
        }
        self.group_writer()
            .update_group(cx, name, spec.into(), expected)?;
        if let Some((set, options)) = change {
            self.change_options(cx, &set, options);
        }
        done()
    }

    /// Clients read the options with a shard's spec, so its revision covers both.
    pub(super) fn change_options(
        &mut self,
        cx: &mut Context<'_>,
        set: &GroupName,
        options: SetOptions,
    ) {
        if options != self.shards.set_options(set) {
            Arc::make_mut(self.shards)
                .options
                .insert(set.clone(), options);
            for id in self.shards.shards_of(set) {
                self.group_writer().touch_spec(cx, id);
            }
        }
    }

    /// Turns the labels of level 4 into options, once, when the level rises. Clients see no change,
    /// so no revision moves.
    pub(crate) fn adopt_options(&mut self) {
        let mut by_set: BTreeMap<GroupName, Vec<SetOptions>> = BTreeMap::new();
        for (id, shard) in self.shards.by_id.clone() {
            let options = self.group_writer().take_option_labels(id);
            by_set.entry(shard.set.clone()).or_default().push(options);
        }
        for (name, set) in self.shards.sets.clone() {
            let mut spec = set.spec.clone();
            let of_set = SetOptions::take_labels(&mut spec.group).unwrap_or_default();
            self.set_mut(&name).expect("it was just listed").spec = spec;
            let of_shards = by_set.remove(&name).unwrap_or_default();
            // Agents read their only shard. Recovery may lose writes, so all shards must allow it.
            let mut options = of_shards.first().cloned().unwrap_or_default();
            options.recovers &= of_shards.iter().all(|shard| shard.recovers);
            options.first_primary = options.first_primary.or(of_set.first_primary);
            options.has_fixed_slots = of_set.has_fixed_slots;
            if !options.is_default() {
                Arc::make_mut(self.shards).options.insert(name, options);
            }
        }
    }
}

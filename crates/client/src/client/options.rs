//! Changes the options of sets, and keeps them when a shard's spec changes.
//!
//! Below feature level 5 the options are labels in the shard's spec, which an update replaces. This
//! file hides that from callers.

use quorate_types::{GroupName, Revision, SetOptions};
use quorate_wire::ApiClient;
use quorate_wire::api::{ApiErrorKind, Done, GroupSpec, UpdateGroup, UpdateSetOptions};

use super::Client;
use crate::error::Error;

impl Client {
    /// Replaces a group's spec, provided that it was last changed at `expected`. A shard keeps the
    /// options of its set, except those for which the spec has a label.
    ///
    /// # Errors
    /// `Conflict`: it was changed since; read it again. `Invalid`: no such group, or the spec is
    /// out of bounds. `Unknown`: it may have been applied.
    pub async fn update_group(
        &self,
        group: &GroupName,
        mut spec: GroupSpec,
        mut expected: Option<Revision>,
    ) -> Result<Done, Error> {
        let number = group.as_str().rsplit_once('/').map(|(_, last)| last);
        if number.is_some_and(|number| number.len() >= 4 && number.parse::<u32>().is_ok()) {
            let shard = self.get_group(group).await?.group;
            if !shard.options.is_default() {
                let mut labelled = shard.spec;
                shard.options.write_labels(&mut labelled);
                spec.keep_reserved_labels(&labelled);
                expected = expected.or(Some(shard.spec_revision));
            }
        }
        self.replace_spec(group, spec, expected).await
    }

    /// Replaces the options of a set. Its shard `SET/0000` shows them, and `expected` is that
    /// shard's `spec_revision`.
    ///
    /// # Errors
    /// `Conflict`: the shard or the options were changed since; read them again. `Invalid`: no such
    /// set. `Unknown`: it may have been applied. Below feature level 5 it refuses to change the
    /// fixed slots, and sets with several shards.
    pub async fn update_set_options(
        &self,
        set: &GroupName,
        options: SetOptions,
        expected: Option<Revision>,
    ) -> Result<Done, Error> {
        let what = format!("change the options of {set:?}");
        let request =
            |mutation| UpdateSetOptions::new(mutation, set.clone(), options.clone(), expected);
        let refused = match self
            .change(&what, ApiClient::update_set_options, request)
            .await
        {
            Err(error) if is_too_new(&error) => error,
            answer => return answer,
        };
        let shards = self.list_shards(Some(set)).await?.shards;
        let [shard] = &shards[..] else {
            return Err(refused);
        };
        let mut shard = self.get_group(&shard.shard).await?.group;
        if shard.options.has_fixed_slots != options.has_fixed_slots {
            return Err(refused);
        }
        options.write_labels(&mut shard.spec);
        let expected = expected.or(Some(shard.spec_revision));
        self.replace_spec(&shard.state.name, shard.spec, expected)
            .await
    }

    async fn replace_spec(
        &self,
        group: &GroupName,
        spec: GroupSpec,
        expected: Option<Revision>,
    ) -> Result<Done, Error> {
        let what = format!("update group {group:?}");
        let request = |mutation| UpdateGroup {
            mutation,
            group: group.clone(),
            spec,
            expected,
        };
        self.change(&what, ApiClient::update_group, request).await
    }
}

/// A server of the previous release calls an unknown RPC invalid.
fn is_too_new(error: &Error) -> bool {
    matches!(
        error.api_kind(),
        Some(ApiErrorKind::NewerContract | ApiErrorKind::Invalid)
    )
}

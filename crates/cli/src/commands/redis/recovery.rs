//! `quorate redis recovery`: whether a set that has lost its votes waits for a person.

use super::{Set, SetArgs};
use crate::context::Context;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Policy {
    /// Once all instances have answered, elect the newest data. This is the default for a new set.
    Automatic,
    /// Wait for `quorate accept-loss`.
    Manual,
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct RecoveryArgs {
    #[command(flatten)]
    set: SetArgs,
    /// The policy.
    policy: Policy,
}

impl RecoveryArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (set, client) = (Set::new(&self.set.set)?, context.client()?);
        set.group(&client).await?;
        let what = match self.policy {
            Policy::Automatic => "recover by itself",
            Policy::Manual => "wait for `quorate accept-loss`",
        };
        let what = format!("{what} if too few instances have kept their votes");
        if self.set.careful.dry_run {
            return context.say(&format!("would let `{}` {what}", set.name));
        }
        let recovers = self.policy == Policy::Automatic;
        let done = set
            .change_options(&client, |options| options.recovers = recovers)
            .await?;
        context.done(&done, &format!("`{}` will {what}", set.name))
    }
}

//! The error replies of Redis and Valkey. Only this file knows their wording.

use std::io;

/// Why a server has refused a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The user lacks a permission, for the command or inside a script.
    NoPermission,
    /// The password is wrong or missing.
    Login,
    ScriptSyntax,
    /// The command was renamed, or its module is not loaded.
    UnknownCommand,
    /// The number of a logical database is out of range.
    UnknownDatabase,
    /// A replica without a link does not serve stale data.
    MasterDown,
    Other,
}

/// An error reply, inside an [`io::Error`] of the kind `Other`.
#[derive(Debug, thiserror::Error)]
#[error("{command}: {reply}")]
struct Refusal {
    command: String,
    reply: String,
    cause: Cause,
}

/// The error for a command that was answered with an error reply.
pub(super) fn refused(command: &str, reply: String) -> io::Error {
    let (command, cause) = (command.into(), Cause::parse(&reply));
    io::Error::other(Refusal {
        command,
        reply,
        cause,
    })
}

impl Cause {
    /// Most replies have only the code `ERR`, and a script's reply wraps that of its command.
    pub(crate) fn parse(reply: &str) -> Self {
        const PHRASES: [(&str, Cause); 9] = [
            ("WRONGPASS", Cause::Login),
            ("NOAUTH", Cause::Login),
            ("NOPERM", Cause::NoPermission),
            ("ACL", Cause::NoPermission),
            ("user executing", Cause::NoPermission),
            ("Error compiling", Cause::ScriptSyntax),
            ("unknown command", Cause::UnknownCommand),
            ("DB index", Cause::UnknownDatabase),
            ("MASTERDOWN", Cause::MasterDown),
        ];
        let found = PHRASES.iter().find(|(phrase, _)| reply.contains(phrase));
        found.map_or(Self::Other, |(_, cause)| *cause)
    }

    /// The cause of a call's error. It is `Other` if the server did not reply.
    pub(crate) fn of(error: &io::Error) -> Self {
        let refusal = error.get_ref().and_then(|inner| inner.downcast_ref());
        refusal.map_or(Self::Other, |refusal: &Refusal| refusal.cause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_reply_of_a_server_has_a_cause() {
        for (reply, cause) in [
            ("NOPERM this user has no permissions", Cause::NoPermission),
            ("ERR ACL failure in script", Cause::NoPermission),
            (
                "ERR The user executing the script can't",
                Cause::NoPermission,
            ),
            ("ERR Error compiling script", Cause::ScriptSyntax),
            ("ERR unknown command 'EVAL'", Cause::UnknownCommand),
            ("ERR DB index is out of range", Cause::UnknownDatabase),
            ("MASTERDOWN Link with MASTER is down", Cause::MasterDown),
            ("MISCONF Errors writing to the AOF file", Cause::Other),
        ] {
            let error = refused("PING", reply.into());
            assert_eq!(Cause::of(&error), cause, "{reply}");
            assert_eq!(error.kind(), io::ErrorKind::Other);
            assert_eq!(error.to_string(), format!("PING: {reply}"));
            assert_eq!(Cause::of(&io::Error::other(reply)), Cause::Other);
        }
    }
}

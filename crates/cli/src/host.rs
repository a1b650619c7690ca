//! The state directory of a host under `quorate redis run`, which runs a server and an agent in one
//! process (docs/guides/redis.md#set-it-up).
//!
//! | File | Contains |
//! |---|---|
//! | `host.toml` | a [`Profile`]: which host this is, and how commands reach the others |
//! | `ca.pem`, `host.pem` | the authority's certificate; this host's certificate with its key |
//! | `server/`, `agent/` | the data of each |
//! | `member` | nothing; it exists once the cluster has accepted the data in `server/` |
//! | `lock` | nothing; the running process holds its lock |

mod file;

use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

pub(crate) use file::{DEFAULT_FILE, HOSTS, HostsFile, is_local};
use serde::{Deserialize, Serialize};

use crate::authority::{Authority, Kind, Subject, Validity};
use crate::exit::{Code, Failure};
use crate::files::{self, PRIVATE};

/// What a host keeps of its file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Profile {
    pub(crate) host: String,
    /// `initial_cluster` at the first start. The cluster's id depends on it, so it never changes.
    pub(crate) founders: String,
    /// The public key of the authority that has signed the certificates.
    authority: String,
    pub(crate) endpoints: Vec<String>,
    /// The agent's table of that name, for its login and TLS.
    pub(crate) sentinel: toml::Table,
}

#[derive(Clone, Debug)]
pub(crate) struct StateDir(PathBuf);

impl StateDir {
    pub(crate) fn new(path: &Path) -> Self {
        // The profile has paths below it, for commands in other working directories.
        Self(std::path::absolute(path).unwrap_or_else(|_| path.to_owned()))
    }

    pub(crate) fn ca(&self) -> PathBuf {
        self.0.join("ca.pem")
    }

    pub(crate) fn identity(&self) -> PathBuf {
        self.0.join("host.pem")
    }

    pub(crate) fn server(&self) -> PathBuf {
        self.0.join("server")
    }

    pub(crate) fn agent(&self) -> PathBuf {
        self.0.join("agent")
    }

    pub(crate) fn member_mark(&self) -> PathBuf {
        self.0.join("member")
    }

    fn profile_path(&self) -> PathBuf {
        self.0.join("host.toml")
    }

    /// `None` if `quorate redis run` has never run here.
    pub(crate) fn profile(&self) -> Result<Option<Profile>, Failure> {
        let path = self.profile_path();
        match std::fs::read_to_string(&path) {
            Ok(text) => toml::from_str(&text)
                .map(Some)
                .map_err(|error| Failure::unreadable(&path, error.message())),
            Err(error) if error.kind() == io::ErrorKind::NotFound || !self.0.is_dir() => Ok(None),
            Err(error) => Err(Failure::unreadable(&path, error)
                .with_hint("run the command as the user of `quorate redis run`, usually root")),
        }
    }

    /// Creates the directory, and keeps other processes out until the result is dropped.
    pub(crate) fn lock(&self) -> Result<File, Failure> {
        let failed = |error: io::Error| {
            Failure::unwritable(&self.0, error)
                .with_hint("run it as root, or name another directory by --state-dir")
        };
        let made = DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.0);
        let file = made.and_then(|()| File::create(self.0.join("lock")));
        let file = file.map_err(failed)?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::Error(error)) => Err(failed(error)),
            Err(TryLockError::WouldBlock) => {
                let message = format!("another `quorate redis run` uses `{}`", self.0.display());
                Err(Failure::new(Code::Conflict, message))
            }
        }
    }

    /// Issues this host's certificate and stores its profile. It writes only what has changed, so
    /// that a host with a full disk still starts.
    pub(crate) fn install(&self, file: &HostsFile, host: &str) -> anyhow::Result<Profile> {
        let (before, ca) = (self.profile()?, file.authority()?);
        let authority = Authority::open(&ca)?;
        // A host whose server was never accepted may still correct its list of hosts.
        let founded = before.as_ref().filter(|_| self.member_mark().exists());
        let profile = Profile {
            host: host.into(),
            founders: founded.map_or_else(|| file.founders(), |old| old.founders.clone()),
            authority: authority.public_key(),
            endpoints: file.hosts.iter().map(|host| file.endpoint(host)).collect(),
            sentinel: file.sentinel_table(host, self),
        };
        let is_current = before.as_ref() == Some(&profile);
        if !(is_current && self.ca().exists() && self.identity().exists()) {
            let subject = Subject {
                kind: Kind::Server,
                name: host.into(),
                hosts: vec![host.into()],
            };
            let issued = authority.issue(&subject, Validity::ALWAYS)?;
            let identity = issued.certificate + &issued.key;
            files::write(&self.ca(), ca.certificate.as_bytes(), PRIVATE)?;
            files::write(&self.identity(), identity.as_bytes(), PRIVATE)?;
            let text = toml::to_string(&profile)?;
            files::write(&self.profile_path(), text.as_bytes(), PRIVATE)?;
        }
        Ok(profile)
    }
}

//! The cluster's mode under load.

use serde::{Deserialize, Serialize};

/// Whether work that can wait does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ClusterMode {
    /// All work runs.
    #[default]
    Normal,
    /// Rebalancing, spreading and operations wait.
    Degraded,
}

impl std::fmt::Display for ClusterMode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Normal => "normal",
            Self::Degraded => "degraded",
        })
    }
}

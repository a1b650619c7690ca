//! Messages for people inside replicated data: refusals, pause reasons and audit items.
//!
//! The state machine stores a [`Message`] as a [`Text`], and the edge calls [`Text::render`]. So
//! servers whose wording differs still have the same state.

mod english;
mod field;
mod level2;
mod message;
mod outage;
mod printable;

use quorate_types::FeatureLevel;
use serde::{Deserialize, Serialize};

pub use field::Field;
pub use level2::KEEP_RECORD_AT_LEVEL2;
pub use message::{Message, Quantity, StepEnd, ZnodeWrite};
pub use outage::{describe_outage, time_span};
pub use printable::{is_unprintable, printable, word};

/// The words by which etcd's API refuses a name or a password. Its code does not tell that from
/// other invalid requests, so clients match on them.
pub const AUTHENTICATION_FAILED: &str = "authentication failed";

/// The level from which messages are stored as data.
const FEATURE_LEVEL_OF_DATA: FeatureLevel = FeatureLevel(3);

/// A stored message: its JSON, or below feature level 3 the released sentence.
///
/// Both are strings, so that released programs can still decode and verify the audit log. A new
/// binary encoding would be smaller, but would stop every auditor's tool at an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Text(String);

impl From<Message> for Text {
    fn from(message: Message) -> Self {
        Self(serde_json::to_string(&message).expect("plain data has an encoding"))
    }
}

impl Text {
    /// Converts a new text to the form that servers store at this level.
    pub fn adapt_to(&mut self, level: FeatureLevel) {
        if level < FEATURE_LEVEL_OF_DATA
            && let Some(message) = self.message()
        {
            self.0 = level2::sentence(&message);
        }
    }

    /// The data; `None` for a stored sentence, and for a message of a later release.
    #[must_use]
    pub fn message(&self) -> Option<Message> {
        // Serde would also take an array, which a user's name may look like.
        self.0
            .starts_with('{')
            .then(|| serde_json::from_str(&self.0).ok())?
    }

    /// Whether it is this message, stored as data or as the released sentence.
    #[must_use]
    pub fn is(&self, message: &Message) -> bool {
        (self.message()).map_or_else(|| self.0 == level2::sentence(message), |it| it == *message)
    }

    /// The sentence for people. Never store it in replicated data.
    #[must_use]
    pub fn render(&self) -> String {
        self.message()
            .map_or_else(|| self.0.clone(), |message| message.render())
    }

    /// The stored form, which no release changes.
    #[must_use]
    pub fn as_stored(&self) -> &str {
        &self.0
    }
}

impl Message {
    /// The sentence for people. Never store it in replicated data.
    #[must_use]
    pub fn render(&self) -> String {
        english::sentence(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn level_three_stores_data_and_level_two_the_released_sentence() {
        let message = Message::AddUser {
            name: "a\"b".into(),
        };
        let mut text = Text::from(message.clone());
        text.adapt_to(FeatureLevel(3));
        assert_eq!(text.as_stored(), r#"{"kind":"add_user","name":"a\"b"}"#);
        assert_eq!(text.message(), Some(message));
        text.adapt_to(FeatureLevel(2));
        assert_eq!(text.as_stored(), r#"add user "a\"b""#);
        assert_eq!(text.render(), text.as_stored());
    }

    #[test]
    fn a_message_needs_its_fields_but_optional_ones_and_ignores_others() {
        let read = |stored: &str| Text(stored.into()).message();
        let nested = r#"{"why":{"kind":"transfer_leader","later":1},"kind":"cannot_resume"}"#;
        let why = Box::new(Message::TransferLeader { to: None });
        assert_eq!(read(nested), Some(Message::CannotResume { why }));
        for stored in [r#"{"kind":"number"}"#, r#"{"kind":3}"#, "{}"] {
            assert_eq!(read(stored), None, "{stored}");
        }
    }

    #[test]
    fn a_title_cannot_pass_for_the_rest_of_its_sentence() {
        let cancelled = |title: &str| Message::OperationCancelled {
            operation: quorate_types::OperationNumber(1),
            title: title.into(),
        };
        assert_eq!(cancelled("a b").render(), "operation 1 (a b) is cancelled");
        assert_eq!(
            cancelled("a) is done (b").render(),
            r#"operation 1 ("a) is done (b") is cancelled"#
        );
    }

    #[test]
    fn what_only_looks_like_a_message_is_shown_as_stored() {
        for stored in [
            r#"{"kind":"withdrawn"} paused it"#,
            r#"["withdrawn"]"#,
            r#"{"kind":"of_a_later_release"}"#,
        ] {
            assert_eq!(Text(stored.into()).render(), stored);
        }
    }
}

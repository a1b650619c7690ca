//! One client's connection: its login, its version of the protocol, and its subscriptions.

use std::collections::BTreeSet;
use std::io;

use aws_lc_rs::digest::{SHA256, digest};
use quorate_merge::matches_glob;
use tokio::sync::broadcast::Receiver;
use tokio::time::{Instant, sleep_until, timeout};

use super::events::Event;
use super::{CLIENT_TIMEOUT, Caller, Port, queries};
use crate::database::config::RedisConfig;
use crate::resp::{Connection, Frame, Login, Reply, text_of};

/// Channels and patterns of one client, and the bytes of each.
const SUBSCRIPTIONS_MAX: usize = 64;
const CHANNEL_BYTES_MAX: usize = 128;
/// The Redis version that the port reports. Clients choose their commands by it.
pub(super) const VERSION: &str = "7.0.0";

/// The user and the password that a client has given.
struct Credentials {
    user: String,
    password: String,
}

impl Credentials {
    /// Whether these credentials match `login`. Always true if `login` has no password.
    fn satisfy(&self, login: &Login) -> bool {
        // Comparing digests takes no time that depends on the password.
        let hash = |text: &str| digest(&SHA256, text.as_bytes());
        login.password.as_ref().is_none_or(|expected| {
            self.user == login.user.as_deref().unwrap_or("default")
                && hash(expected).as_ref() == hash(&self.password).as_ref()
        })
    }
}

struct Client<'a> {
    port: &'a Port,
    id: i64,
    caller: Caller,
    is_logged_in: bool,
    credentials: Option<Credentials>,
    is_resp3: bool,
    channels: BTreeSet<String>,
    patterns: BTreeSet<String>,
    /// Set while it has subscriptions.
    events: Option<Receiver<Event>>,
}

/// Serves a client until it leaves or misbehaves.
pub(super) async fn serve(port: &Port, id: i64, mut connection: Connection, caller: Caller) {
    let mut client = Client {
        port,
        id,
        caller,
        is_logged_in: port.config.password.is_none(),
        credentials: None,
        is_resp3: false,
        channels: BTreeSet::new(),
        patterns: BTreeSet::new(),
        events: None,
    };
    let (login_deadline, mut is_last) = (Instant::now() + CLIENT_TIMEOUT, false);
    while !is_last {
        let events = client.events.as_mut();
        let replies = tokio::select! {
            frame = connection.read() => match frame {
                Ok(Frame::Array(words)) => {
                    let words: Vec<_> = words.iter().map(text_of).collect();
                    is_last = words.first().is_some_and(|it| it.eq_ignore_ascii_case("quit"));
                    client.on_request(&words).await
                }
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    is_last = true;
                    vec![Reply::error(format!("ERR {error}"))]
                }
                _ => return,
            },
            Some(event) = async { Some(events?.recv().await) } => match event {
                Ok(Event::Message { channel, text }) => client.messages(channel, &text),
                // It has to ask again, here or elsewhere.
                Ok(Event::Unknown) | Err(_) => return,
            },
            () = sleep_until(login_deadline), if !client.is_logged_in => return,
        };
        let bytes: Vec<_> = replies
            .into_iter()
            .flat_map(|it| it.encode(client.is_resp3))
            .collect();
        if !matches!(
            timeout(CLIENT_TIMEOUT, connection.write(&bytes)).await,
            Ok(Ok(()))
        ) {
            return;
        }
        // A long pipeline must not delay the agent's own work.
        tokio::task::yield_now().await;
    }
}

impl Client<'_> {
    async fn on_request(&mut self, words: &[String]) -> Vec<Reply> {
        let Some((name, arguments)) = words.split_first() else {
            return Vec::new();
        };
        let name = name.to_ascii_lowercase();
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let reply = match (name.as_str(), &arguments[..]) {
            ("quit", _) => Ok(Reply::ok()),
            ("auth", [password]) => self.log_in("default", password),
            ("auth", [user, password]) => self.log_in(user, password),
            ("hello", arguments) => self.hello(arguments),
            _ if !self.is_logged_in => Err(Reply::error("NOAUTH Authentication required.")),
            ("subscribe" | "psubscribe", [_, ..]) | ("unsubscribe" | "punsubscribe", _) => {
                return self.subscribe(&name, &arguments);
            }
            ("ping", [] | [_]) if self.events.is_some() && !self.is_resp3 => {
                Ok(Reply::texts(["pong", arguments.first().unwrap_or(&"")]))
            }
            ("ping", []) => Ok(Reply::Status("PONG".into())),
            ("ping" | "echo", [text]) => Ok(Reply::text(text)),
            ("client", [what, ..]) => self.about_itself(&what.to_ascii_lowercase()),
            ("quorate.status", _) if self.caller == Caller::Application => {
                Err(Reply::error("NOPERM this command needs TLS"))
            }
            ("sentinel", [what, set, ..])
                if what.eq_ignore_ascii_case("failover") && !self.may_order(set) =>
            {
                Err(Reply::error(
                    "NOPERM log in with the `redis.user` and `redis.password` of this set first, or set `sentinel.password`",
                ))
            }
            (name, arguments) => queries::answer(self.port, name, arguments).await,
        };
        vec![reply.unwrap_or_else(|error| error)]
    }

    /// The port has no keys and evicts no client, so these options change nothing.
    fn about_itself(&self, what: &str) -> Result<Reply, Reply> {
        match what {
            "setname" | "setinfo" | "tracking" | "no-evict" | "no-touch" | "capa" => {
                Ok(Reply::ok())
            }
            "id" => Ok(Reply::Integer(self.id)),
            _ => Err(Reply::error(format!("ERR unknown subcommand '{what}'"))),
        }
    }

    fn log_in(&mut self, user: &str, password: &str) -> Result<Reply, Reply> {
        let credentials = Credentials {
            user: user.to_owned(),
            password: password.to_owned(),
        };
        if !credentials.satisfy(&self.port.config.login()) {
            return Err(Reply::error(
                "WRONGPASS invalid username-password pair or user is disabled.",
            ));
        }
        (self.is_logged_in, self.credentials) = (true, Some(credentials));
        Ok(Reply::ok())
    }

    /// Whether this client may order a failover. On a port without a password, it must have
    /// logged in with the credentials of the set's Redis. Another database's cannot be checked.
    fn may_order(&self, set: &str) -> bool {
        let Some(database) = self.port.settings.get(set) else {
            return true;
        };
        let login = database.redis.as_ref().map(RedisConfig::login);
        let is_open = |login: &Login| login.password.is_none();
        let knows = |login: &Login| {
            self.credentials
                .as_ref()
                .is_some_and(|it| it.satisfy(login))
        };
        self.port.config.password.is_some() || login.is_some_and(|it| is_open(&it) || knows(&it))
    }

    fn hello(&mut self, arguments: &[&str]) -> Result<Reply, Reply> {
        let (is_resp3, mut options) = match arguments {
            [] => (self.is_resp3, arguments),
            [version @ ("2" | "3"), options @ ..] => (*version == "3", options),
            _ => return Err(Reply::error("NOPROTO unsupported protocol version")),
        };
        while !options.is_empty() {
            options = match options {
                [name, user, password, rest @ ..] if name.eq_ignore_ascii_case("auth") => {
                    self.log_in(user, password).map(|_| rest)?
                }
                [name, _, rest @ ..] if name.eq_ignore_ascii_case("setname") => rest,
                _ => return Err(Reply::error("ERR Syntax error in HELLO option")),
            };
        }
        if !self.is_logged_in {
            return Err(Reply::error(
                "NOAUTH HELLO must be called with the client already authenticated, or with AUTH",
            ));
        }
        self.is_resp3 = is_resp3;
        Ok(Reply::Map(vec![
            ("server", Reply::text("redis")),
            ("version", Reply::text(VERSION)),
            ("proto", Reply::Integer(2 + i64::from(is_resp3))),
            ("id", Reply::Integer(self.id)),
            ("mode", Reply::text("sentinel")),
            ("modules", Reply::List(Vec::new())),
        ]))
    }

    fn subscribe(&mut self, command: &str, names: &[&str]) -> Vec<Reply> {
        let (own, others) = match command.starts_with('p') {
            true => (&mut self.patterns, self.channels.len()),
            false => (&mut self.channels, self.patterns.len()),
        };
        let is_leaving = command.contains("un");
        let is_too_much = own.len() + others + names.len() > SUBSCRIPTIONS_MAX
            || names.iter().any(|it| it.len() > CHANNEL_BYTES_MAX);
        if !is_leaving && is_too_much {
            return vec![Reply::error(format!(
                "ERR a client may have {SUBSCRIPTIONS_MAX} subscriptions of {CHANNEL_BYTES_MAX} bytes"
            ))];
        }
        let mut names: Vec<_> = names.iter().map(|it| Some(it.to_string())).collect();
        if names.is_empty() {
            names.extend(own.iter().cloned().map(Some));
            names.resize(names.len().max(1), None);
        }
        let confirm = |name: Option<String>| {
            match &name {
                Some(name) if is_leaving => drop(own.remove(name)),
                name => own.extend(name.clone()),
            }
            let count = Reply::Integer((own.len() + others) as i64);
            Reply::Push(vec![
                Reply::text(command),
                name.map_or(Reply::Null, Reply::Text),
                count,
            ])
        };
        let replies = names.into_iter().map(confirm).collect();
        match own.len() + others {
            0 => self.events = None,
            _ => drop(
                self.events
                    .get_or_insert_with(|| self.port.events.subscribe()),
            ),
        }
        replies
    }

    fn messages(&self, channel: &str, text: &str) -> Vec<Reply> {
        let push = |words: &[&str]| Reply::Push(words.iter().map(Reply::text).collect());
        let direct = self
            .channels
            .get(channel)
            .map(|_| push(&["message", channel, text]));
        let is_match = |pattern: &&String| matches_glob(pattern.as_bytes(), channel.as_bytes());
        let patterns = self.patterns.iter().filter(is_match);
        direct
            .into_iter()
            .chain(patterns.map(|it| push(&["pmessage", it, channel, text])))
            .collect()
    }
}

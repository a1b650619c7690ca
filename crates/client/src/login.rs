//! A user's login, and the token that the servers gave for it.

use std::sync::Mutex;

use quorate_wire::Channel;
use quorate_wire::etcd::etcdserverpb::AuthenticateRequest;
use quorate_wire::etcd::etcdserverpb::auth_client::AuthClient;
use tonic::Status;

pub(crate) struct Login {
    name: String,
    password: Mutex<String>,
    token: Mutex<Option<String>>,
}

impl Login {
    pub(crate) fn new(name: String, password: String) -> Self {
        Self {
            name,
            password: Mutex::new(password),
            token: Mutex::new(None),
        }
    }

    /// The known token, or a new one from this server. `None` while authentication is off.
    pub(crate) async fn token(&self, channel: Channel) -> Result<Option<String>, Status> {
        let known = self.token.lock().expect("nothing panics under it").clone();
        if known.is_some() {
            return Ok(known);
        }
        let request = AuthenticateRequest {
            name: self.name.clone(),
            password: self
                .password
                .lock()
                .expect("nothing panics under it")
                .clone(),
        };
        match AuthClient::new(channel).authenticate(request).await {
            Ok(answer) => {
                let token = answer.into_inner().token;
                *self.token.lock().expect("nothing panics under it") = Some(token.clone());
                Ok(Some(token))
            }
            Err(status) if status.message().contains("authentication is not enabled") => Ok(None),
            Err(status) => Err(status),
        }
    }

    pub(crate) fn use_password(&self, password: String) {
        *self.password.lock().expect("nothing panics under it") = password;
    }

    /// Discards the token.
    pub(crate) fn forget(&self) {
        *self.token.lock().expect("nothing panics under it") = None;
    }
}

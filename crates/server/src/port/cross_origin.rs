//! Refuses the calls of other sites' web pages.
//!
//! A browser sends a page's POST of plain text, and opens its WebSocket, without asking the server
//! first. So leaving out the `Access-Control-` headers only hides the answer.

use axum::http::{HeaderValue, Request, header};
use axum::response::Response;
use tonic::Code;

use crate::http::refusal::json_error;

/// Whether a page of another origin sent a request that may do more than load a page.
pub(super) fn is_foreign<B>(request: &Request<B>) -> bool {
    let headers = request.headers();
    if request.method().is_safe() && !headers.contains_key(header::UPGRADE) {
        return false;
    }
    // The browser's own verdict also holds behind a proxy that rewrites the host.
    if let Some(site) = headers.get("sec-fetch-site") {
        return site != "same-origin" && site != "none";
    }
    let Some(origin) = headers.get(header::ORIGIN) else {
        return false;
    };
    let authority = request.uri().authority().map(|it| it.as_str().as_bytes());
    let own = authority.or(headers.get(header::HOST).map(HeaderValue::as_bytes));
    let theirs = origin.to_str().ok().and_then(|it| it.split_once("://"));
    theirs.is_none_or(|(_, host)| Some(host.as_bytes()) != own)
}

pub(super) fn refusal() -> Response {
    let why = r#""quorate: web pages of other origins may not call this server""#;
    json_error(Code::PermissionDenied, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_programs_and_pages_of_this_server_may_call() {
        for (method, uri, fields, expected) in [
            ("POST", "/", "", false),
            ("POST", "/", "origin=http://db:2379", false),
            ("POST", "/", "origin=https://db:2379", false),
            ("POST", "/", "origin=http://db", true),
            ("POST", "/", "origin=http://elsewhere", true),
            ("POST", "/", "origin=null", true),
            ("POST", "https://h2:1/", "origin=https://h2:1", false),
            ("POST", "https://h2:1/", "origin=https://db:2379", true),
            ("POST", "/", "sec-fetch-site=cross-site", true),
            ("POST", "/", "sec-fetch-site=same-site", true),
            (
                "POST",
                "/",
                "origin=https://proxy sec-fetch-site=same-origin",
                false,
            ),
            ("GET", "/", "sec-fetch-site=cross-site", false),
            (
                "GET",
                "/",
                "origin=http://elsewhere upgrade=websocket",
                true,
            ),
        ] {
            let mut request = Request::builder().method(method).uri(uri);
            for field in fields.split_whitespace().chain(["host=db:2379"]) {
                let (name, value) = field.split_once('=').unwrap();
                request = request.header(name, value);
            }
            let request = request.body(()).unwrap();
            assert_eq!(is_foreign(&request), expected, "{request:?}");
        }
    }
}

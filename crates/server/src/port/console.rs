//! The console's files at `/ui`. They hold no data, so anybody may load them.

use axum::Router;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;

/// Trusted types also make the browser refuse to parse any text as markup.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

macro_rules! files {
    ($($name:literal),+) => {
        [$((concat!("/ui/", $name), include_str!(concat!("../../console/", $name)))),+]
    };
}

fn file(path: &str, text: &'static str) -> impl IntoResponse + use<> {
    let kind = match path.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/html; charset=utf-8",
    };
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-cache"),
    ];
    (headers, text)
}

pub(super) fn routes() -> Router {
    let pages =
        ["/ui", "/ui/", "/ui/{view}"].map(|it| (it, include_str!("../../console/index.html")));
    let files = files!(
        "icon.svg",
        "style.css",
        "app.js",
        "api.js",
        "dom.js",
        "widgets.js",
        "charts.js",
        "views/overview.js",
        "views/outages.js",
        "views/nodes.js",
        "views/servers.js",
        "views/groups.js",
        "views/shards.js",
        "views/work.js",
        "views/tree.js",
        "views/audit.js"
    );
    pages
        .into_iter()
        .chain(files)
        .fold(Router::new(), |router, (path, text)| {
            router.route(path, get(async move || file(path, text)))
        })
}

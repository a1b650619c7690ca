//! Explains why a connection to a server failed. The agent logs this while it keeps trying, and
//! commands print it when they give up.

const NO_TLS: &str = "that port does not speak TLS: write http:// in --endpoints, or check that it is the client port";
const CLIENT_REFUSED: &str = "the server refuses the certificate in --cert: it must be valid today, and signed by the server's `client_tls.ca`";
const EXPIRED: &str =
    "the server's certificate has expired: renew it, or correct this machine's clock";
const CLOSED: &str = "the other side closed the connection: name a server's client port (2379 by default), not its peer port. With TLS, the server may need a valid --cert and --key. If all that is right, `quorate status` shows whether the server has stopped";
const OTHER_PROTOCOL: &str = "something answers there, but in another protocol: if the server uses TLS, write https:// in --endpoints; and name its client port (2379 by default), not its peer port";

/// Words of the errors of rustls, hyper and the system, which reach us only as text. The first
/// match counts.
const HINTS: [(&str, &str); 20] = [
    (
        "UnknownIssuer",
        "the server's certificate has an unknown issuer: give the certificate of its CA with --cacert or QUORATE_CACERT. Without that, only the system's roots are trusted",
    ),
    (
        "certificate: BadSignature",
        "the server's certificate was signed by another CA of the same name: give the current CA certificate with --cacert",
    ),
    (
        "no native certs",
        "this system has no root certificates: give the certificate of the servers' CA with --cacert",
    ),
    (
        "not valid for name",
        "the server's certificate does not name this host: use one of its names in --endpoints, or give the server a certificate with this name",
    ),
    ("certificate expired", EXPIRED),
    ("certificate: Expired", EXPIRED),
    (
        "certificate not valid yet",
        "the server's certificate is not valid yet: check the clocks of this machine and of the CA",
    ),
    (
        "KeyMismatch",
        "the private key belongs to another certificate: give the two files that were made together",
    ),
    (
        "alert: CertificateRequired",
        "the server requires a client certificate: give --cert and --key",
    ),
    ("alert: UnknownCA", CLIENT_REFUSED),
    ("alert: CertificateExpired", CLIENT_REFUSED),
    ("alert: BadCertificate", CLIENT_REFUSED),
    ("alert: DecryptError", CLIENT_REFUSED),
    ("InvalidContentType", NO_TLS),
    ("tls handshake eof", NO_TLS),
    ("frame with invalid size", OTHER_PROTOCOL),
    ("FRAME_SIZE_ERROR", OTHER_PROTOCOL),
    // A server's TLS alert may be lost when it closes the connection.
    ("connection error: connection reset", CLOSED),
    ("transport error: connection closed", CLOSED),
    ("connection error: broken pipe", CLOSED),
];

/// The cause and the way out, if the text of an error shows a wrong scheme, port or certificate.
#[must_use]
pub fn connection_hint(error: &str) -> Option<&'static str> {
    let (_, hint) = HINTS.iter().find(|(words, _)| error.contains(words))?;
    Some(hint)
}

/// An error's message, followed by that of its source.
pub(crate) fn with_cause(error: &dyn std::error::Error) -> String {
    match error.source() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}

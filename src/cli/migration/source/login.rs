//! Logs in to the source, and says what to do if that fails.
//!
//! Invariant: the connection falls back to plain text only if the URL has no TLS parameter.

use mysql_async::{Conn, DriverError, Error, IoError, Opts};

use super::url::SourceUrl;
use crate::cli::migration::findings::Findings;

/// The server's code for a wrong password.
const WRONG_PASSWORD: u16 = 1045;
/// The server's codes for a refused login, and for a connection without the TLS that it requires.
const ACCESS_DENIED: [u16; 3] = [WRONG_PASSWORD, 1698, 3159];

pub(super) async fn connect(url: &SourceUrl, findings: &Findings<'_>) -> Result<Conn, String> {
    let tls = url.tls.options();
    let mut is_encrypted = tls.is_some();
    let mut outcome = log_in(url.options().ssl_opts(tls).into()).await;
    if url.tls.is_optional()
        && let Err(error) = &outcome
    {
        if let Some(cause) = tls_error(error) {
            findings.warn("source", format!("is read in plain text, as TLS failed: {}", explain_tls(cause)));
        }
        if tls_error(error).is_some()
            || matches!(error, Error::Driver(DriverError::NoClientSslFlagFromServer))
        {
            is_encrypted = false;
            outcome = log_in(url.options().into()).await;
        }
    }
    outcome.map_err(|error| explain(&error, is_encrypted))
}

/// Repeats a refused login, because the driver misreads the one in 256 challenges of the plugin `ed25519` that end in a
/// zero byte. It does so only once, because the server may lock a user after a few wrong passwords.
async fn log_in(options: Opts) -> Result<Conn, Error> {
    match Conn::new(options.clone()).await {
        Err(Error::Server(error)) if error.code == WRONG_PASSWORD => Conn::new(options).await,
        outcome => outcome,
    }
}

/// The cause of a failed TLS handshake.
fn tls_error(error: &Error) -> Option<&rustls::Error> {
    match error {
        Error::Io(IoError::Io(error)) => error.get_ref()?.downcast_ref(),
        Error::Io(IoError::Tls(mysql_async::TlsError::Tls(error))) => Some(error),
        _ => None,
    }
}

fn explain(error: &Error, is_encrypted: bool) -> String {
    match error {
        Error::Server(error) if ACCESS_DENIED.contains(&error.code) && !is_encrypted => {
            format!("{}; the connection has no TLS, which the user or the server may require", error.message)
        }
        Error::Server(error) => error.message.clone(),
        Error::Driver(DriverError::UnknownAuthPlugin { name }) => format!(
            "the authentication plugin {} is not supported; create a user with SELECT on this database and \
             caching_sha2_password, mysql_native_password or ed25519",
            name.escape_default()
        ),
        _ => tls_error(error).map_or_else(|| error.to_string(), explain_tls),
    }
}

fn explain_tls(error: &rustls::Error) -> String {
    use rustls::CertificateError::{NotValidForName, NotValidForNameContext, Other, UnknownIssuer};
    let rustls::Error::InvalidCertificate(problem) = error else { return error.to_string() };
    let advice = match problem {
        UnknownIssuer => "name the file of its authority in ssl_ca",
        NotValidForName | NotValidForNameContext { .. } => {
            "use one of its names, or add ssl_check_hostname=false"
        }
        Other(cause) if matches!(cause.0.downcast_ref(), Some(webpki::Error::UnsupportedCertVersion)) => {
            "X.509 version 1 is not supported; renew the certificate, or use unix_socket on the server"
        }
        _ => return error.to_string(),
    };
    format!("{error}; {advice}")
}

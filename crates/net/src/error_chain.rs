//! Prints an error with its causes, which libraries often leave out of their own message.

use std::error::Error;

/// Formats the error chain without repeating a cause.
pub fn format_chain(error: &dyn Error) -> String {
    let (mut message, mut cause) = (error.to_string(), error.source());
    while let Some(error) = cause {
        let text = error.to_string();
        if !message.contains(&text) {
            message = format!("{message}: {text}");
        }
        cause = error.source();
    }
    message
}

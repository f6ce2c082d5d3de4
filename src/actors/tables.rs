//! The `tables!` macro, which lists all message tables of a service.
//!
//! The service's routes, the golden file of wire layouts and the message fuzz target are derived from that list.

/// Generates `all_routes` and `describe_all` from the modules that contain an `rpcs!` table.
macro_rules! tables {
    ($($table:ident),+ $(,)?) => {
        /// Returns the routes of all messages of the service, for mounting on a transport.
        pub(crate) fn all_routes<H>() -> $crate::transport::Routes<H>
        where
            $(H: $table::Handlers,)+
        {
            $crate::transport::Routes::new()$(.and($table::routes()))+
        }

        /// Visits all message types of the service.
        pub(crate) fn describe_all<V: $crate::transport::Visit>(visit: &mut V) {
            $($table::describe(visit);)+
        }
    };
}

pub(super) use tables;

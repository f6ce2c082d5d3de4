//! The `rpcs!` macro, which declares a service's messages as a table.
//!
//! Each row is `"wire_name" Struct => Reply`, followed by any of these options:
//! - `repeatable`, `once`, `together`: set the constants of the same name in [`Message`].
//! - `key = field` or `key_with = function`: the lane key.
//! - `schema = N`, and `older = Type` for a [`super::message::Older`] that converts earlier versions.
//!
//! The macro generates the [`Message`] impls, a `Handlers` trait that requires a handler for every row,
//! `routes::<H>()`, and `describe`, which passes every row to a [`Visit`]. A table that other crates
//! cannot reach starts with `@visibility pub(crate),`.
//!
//! Invariants: a row without a struct, a handler without a row and a mounted row without a handler do not compile.

use super::message::Message;

/// A visitor over the message types of a table.
pub trait Visit {
    /// Called once per row.
    fn message<M: Message>(&mut self);
}

/// Declares the messages of a service. The header of its source file has the syntax.
#[macro_export]
macro_rules! rpcs {
    (
        $service:ty;
        $($name:literal $message:ident => $reply:ty $(, $option:ident $(= $value:tt)?)*;)+
    ) => {
        $crate::rpcs! { @visibility pub, $service; $($name $message => $reply $(, $option $(= $value)?)*;)+ }
    };
    (
        @visibility $visibility:vis, $service:ty;
        $($name:literal $message:ident => $reply:ty $(, $option:ident $(= $value:tt)?)*;)+
    ) => {
        $(
            impl $crate::transport::Message for $message {
                type To = $service;
                type Reply = $reply;
                const NAME: &'static str = $name;
                $($crate::rpcs!(@option $message, $option $(= $value)?);)*
            }
        )+

        /// Implemented by types that handle every message of this table.
        #[doc(hidden)]
        $visibility trait Handlers: Send + Sync + 'static $(+ $crate::internal::transport::Handle<$message>)+ {}

        impl<H: Send + Sync + 'static $(+ $crate::internal::transport::Handle<$message>)+> Handlers for H {}

        /// Builds the dispatch table for `H`.
        #[must_use]
        #[doc(hidden)]
        $visibility fn routes<H: Handlers>() -> $crate::internal::transport::Routes<H> {
            $crate::internal::transport::Routes::new()$(.route::<$message>())+
        }

        /// Passes every message type of this table to `visit`.
        #[doc(hidden)]
        $visibility fn describe<V: $crate::internal::transport::Visit>(visit: &mut V) {
            $(visit.message::<$message>();)+
        }
    };
    (@option $message:ident, repeatable) => {
        const REPEATABLE: bool = true;
    };
    (@option $message:ident, once) => {
        const ONCE: bool = true;
    };
    (@option $message:ident, together) => {
        const TOGETHER: bool = true;
    };
    (@option $message:ident, schema = $schema:tt) => {
        const SCHEMA: u16 = $schema;
    };
    (@option $message:ident, key = $field:tt) => {
        fn key(&self) -> Option<$crate::internal::transport::LaneKey> {
            Some($crate::internal::transport::LaneKey::of(&self.$field))
        }
    };
    (@option $message:ident, key_with = $function:tt) => {
        fn key(&self) -> Option<$crate::internal::transport::LaneKey> {
            $function(self)
        }
    };
    (@option $message:ident, older = $older:tt) => {
        fn upgrade(from: u16, body: &[u8]) -> Option<Self> {
            <$older as $crate::internal::transport::Older<Self>>::read(from, body)
        }

        fn downgrade(&self, to: u16) -> Option<Vec<u8>> {
            <$older as $crate::internal::transport::Older<Self>>::write(self, to)
        }

        fn upgrade_reply(from: u16, body: &[u8]) -> Option<Self::Reply> {
            <$older as $crate::internal::transport::Older<Self>>::read_reply(from, body)
        }

        fn downgrade_reply(reply: &Self::Reply, to: u16) -> Option<Vec<u8>> {
            <$older as $crate::internal::transport::Older<Self>>::write_reply(reply, to)
        }
    };
}

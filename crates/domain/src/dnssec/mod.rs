//! DNSSEC: keys, their rollovers, and the signer.

pub mod canonical;
pub(crate) mod ds;
pub mod extent;
pub mod given_keys;
pub mod key;
pub(crate) mod key_file;
pub mod lifecycle;
pub mod lowered_ttl;
pub mod masters_keys;
pub mod move_in;
pub mod newer_copy;
pub mod owner;
mod pair;
mod pem;
pub mod schedule;
pub mod secondary;
pub mod served;
pub mod signer;
pub mod start;
#[cfg(test)]
mod tests;

use schemars::json_schema;
use serde::{Deserialize, Serialize};

pub use self::ds::ds_names_key;
pub use self::ds::usable_ds;
use crate::json_schema::inline_schema;

/// The pool attribute that signs the pool's new zones. Its value is a [`Denial`].
pub const POOL_ATTRIBUTE: &str = "sign_new_zones";

pub const RRSIG: u16 = 46;
pub(crate) const NSEC: u16 = 47;
pub const DNSKEY: u16 = 48;
pub(crate) const NSEC3: u16 = 50;
pub const NSEC3PARAM: u16 = 51;
pub(crate) const CDS: u16 = 59;
pub(crate) const CDNSKEY: u16 = 60;

macro_rules! named {
    ($($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $variant:ident = $text:literal,)+ })+) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
        pub enum $name {
            $($(#[$about])* #[serde(rename = $text)] $variant,)+
        }

        impl $name {
            /// The name of each value in the API.
            pub const NAMES: &'static [&'static str] = &[$($text),+];

            /// The value's name in the API.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }

            /// The inverse of [`Self::as_str`].
            #[must_use]
            pub fn from_text(text: &str) -> Option<Self> {
                match text {
                    $($text => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }

        inline_schema!($name => {
            let title = concat!("Dnssec", stringify!($name));
            json_schema!({"title": title, "type": "string", "enum": Self::NAMES})
        });
    )+};
}

named! {
    /// How a zone proves that a name or a type does not exist.
    Denial {
        /// RFC 4034.
        #[default]
        Nsec = "nsec",
        /// RFC 5155, without salt, further iterations or opt-out (RFC 9276).
        Nsec3 = "nsec3",
    }
    /// A signature algorithm.
    Algorithm {
        /// Number 13.
        #[default]
        EcdsaP256Sha256 = "ecdsap256sha256",
        /// Number 15.
        Ed25519 = "ed25519",
        /// Number 14.
        EcdsaP384Sha384 = "ecdsap384sha384",
        /// Number 8. Its keys can only be imported.
        RsaSha256 = "rsasha256",
        /// Number 10. Its keys can only be imported.
        RsaSha512 = "rsasha512",
    }
    /// Which keys a zone has.
    Scheme {
        /// One combined key.
        #[default]
        Single = "single",
        /// A key-signing key and a zone-signing key.
        Split = "split",
    }
    /// What a key signs.
    Role {
        /// Everything.
        #[default]
        Csk = "csk",
        /// The zone's keys.
        Ksk = "ksk",
        /// Everything but the zone's keys.
        Zsk = "zsk",
    }
}

/// How the owner wants a zone to be signed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    pub denial: Denial,
    pub algorithm: Algorithm,
    pub scheme: Scheme,
}

impl Algorithm {
    pub const fn number(self) -> u8 {
        match self {
            Self::EcdsaP256Sha256 => 13,
            Self::Ed25519 => 15,
            Self::EcdsaP384Sha384 => 14,
            Self::RsaSha256 => 8,
            Self::RsaSha512 => 10,
        }
    }

    pub fn from_number(number: u8) -> Option<Self> {
        Self::NAMES.iter().filter_map(|name| Self::from_text(name)).find(|known| known.number() == number)
    }

    /// RSA keys can sign, but cannot be generated.
    pub(crate) const fn is_rsa(self) -> bool {
        matches!(self, Self::RsaSha256 | Self::RsaSha512)
    }
}

impl Scheme {
    pub const fn roles(self) -> &'static [Role] {
        match self {
            Self::Single => &[Role::Csk],
            Self::Split => &[Role::Ksk, Role::Zsk],
        }
    }
}

impl Role {
    /// True for a key that a DS record can name.
    pub const fn signs_keys(self) -> bool {
        !matches!(self, Self::Zsk)
    }

    pub const fn signs_data(self) -> bool {
        !matches!(self, Self::Ksk)
    }
}

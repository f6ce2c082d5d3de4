//! Messages for using one TSIG key in several zones, and for bringing an update key from another server.

use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigSecret};
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::zone::update::key::Grant;
use serde::{Deserialize, Serialize};

use super::Central;
use super::creators::NewUpdateKey;
use super::tsig_keys::CreateTsigKey;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "import_update_key" ImportUpdateKey => Open<NewUpdateKey>, once, key = zone_id;
    "select_tsigkey" SelectTsigKey => TsigKey, once;
    "find_tsigkey_zones" FindTsigKeyZones => Open<TsigKeyZones>, repeatable;
}

/// Lists the secondary zones that sign the requests to their masters with a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindTsigKeyZones {
    pub(crate) id: TsigKeyId,
    /// The `next` of the previous page.
    pub(crate) after: Option<ZoneId>,
}

/// The reply to [`FindTsigKeyZones`]. It has no names, because the zones can be those of any project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TsigKeyZones {
    pub(crate) zone_ids: Vec<ZoneId>,
    /// The last zone, if more can follow.
    pub(crate) next: Option<ZoneId>,
}

/// Lets a secondary zone sign its transfers with the stored key that equals this one, or gives its present key this secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SelectTsigKey(pub(crate) CreateTsigKey);

/// Creates a key with a secret that its clients already have. The reply has no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImportUpdateKey {
    pub zone_id: ZoneId,
    pub name: String,
    pub grant: Grant,
    pub algorithm: TsigAlgorithm,
    pub secret: TsigSecret,
    /// The caller's name in Keystone.
    pub user_name: Option<String>,
}

//! `nova_fixed`: A and AAAA records for the fixed addresses of instances, from Nova's unversioned notifications.

use serde_json::Value;

use super::{Handler, address};
use crate::actors::sink::{Change, Fields, Malformed, Notification, Target};

const CREATED: &str = "compute.instance.create.end";
const DELETED: [&str; 2] = ["compute.instance.delete.start", "compute.instance.delete.end"];
const RESOURCE_TYPE: &str = "instance";

#[derive(Debug)]
pub(super) struct FixedIps;

impl Handler for FixedIps {
    fn accepts(&self, event_type: &str) -> bool {
        event_type == CREATED || DELETED.contains(&event_type)
    }

    fn handle(&self, event: &Notification, target: Target<'_>) -> Result<Option<Change>, Malformed> {
        let id = event.text("payload.instance_id")?;
        if event.event_type() != CREATED {
            return Ok(Some(Change::deleted(RESOURCE_TYPE, id)));
        }
        let addresses = event.get("payload.fixed_ips").and_then(Value::as_array);
        let addresses =
            addresses.ok_or_else(|| Malformed::new("payload.fixed_ips is missing or not a list"))?;
        let (mut change, fields) = (Change::present(RESOURCE_TYPE, id), Fields::of(event, "payload"));
        for (index, entry) in addresses.iter().enumerate() {
            let address = address(event, &format!("payload.fixed_ips.{index}.address"))?;
            let version = if address.is_ipv4() { 4 } else { 6 };
            if entry.get("version").and_then(Value::as_u64).is_some_and(|given| given != version) {
                return Err(Malformed::new(format!(
                    "payload.fixed_ips.{index}.version contradicts the address"
                )));
            }
            let mut fields = fields.clone();
            if let Some(label) = entry.get("label").and_then(Value::as_str) {
                fields.set("label", label);
            }
            change.add_address(target, address, &fields);
        }
        Ok(Some(change))
    }
}

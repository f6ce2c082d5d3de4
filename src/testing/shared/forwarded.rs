//! The calls of a shared world that only pass their arguments to its [`World`].

use std::net::IpAddr;
use std::time::Duration;

use hickory_proto::op::Message;
use ordain_domain::ids::NameserverId;
use ordain_domain::pool::threshold::Answer;
use serde_json::Value;

use super::SharedWorld;
use super::thread::Call;
use crate::actors::sink::api::Report;
#[cfg(doc)]
use crate::testing::World;
use crate::testing::{FakeMaster, FakeResolver, Outcome, Publishing, RecordType, ResponseCode};

impl SharedWorld {
    /// Returns the whole response to a query. See [`World::dig`].
    #[track_caller]
    pub fn dig(&self, name: &str, kind: RecordType) -> Call<Message> {
        let name = name.to_owned();
        self.with(async move |world| world.dig(&name, kind).await)
    }

    /// Sends a NOTIFY to mdns. See [`World::notify`].
    #[track_caller]
    pub fn notify(&self, zone: &str, from: IpAddr, serial: Option<u32>) -> Call<ResponseCode> {
        let zone = zone.to_owned();
        self.with(async move |world| world.notify(&zone, from, serial).await)
    }

    /// Returns a fake master. See [`World::master`].
    #[track_caller]
    pub fn master(&self, address: &str) -> Call<FakeMaster> {
        let address = address.to_owned();
        self.with(async move |world| world.master(&address))
    }

    /// Returns the fake resolver. See [`World::resolver`].
    #[track_caller]
    pub fn resolver(&self) -> Call<FakeResolver> {
        self.with(async move |world| Ok(world.resolver().clone()))
    }

    /// Reports the outcome of a change in a held world. See [`World::report`].
    #[track_caller]
    pub fn report(&self, zone: &str, outcome: Outcome, answers: Vec<(NameserverId, Answer)>) -> Call<()> {
        let zone = zone.to_owned();
        self.with(async move |world| world.report(&zone, outcome, answers).await)
    }

    /// Gives the sink a notification. See [`World::inject`].
    #[track_caller]
    pub fn inject(&self, notification: &Value) -> Call<Report> {
        let notification = notification.clone();
        self.with(async move |world| world.inject(&notification).await)
    }

    /// Waits until the API returns 404 for a zone. See [`World::zone_vanishes`].
    #[track_caller]
    pub fn zone_vanishes(&self, id: &str) -> Call<()> {
        let id = id.to_owned();
        self.with(async move |world| world.zone_vanishes(&id).await)
    }

    /// Holds publishing, makes it fail, or releases it. See [`World::set_publishing`].
    #[track_caller]
    pub fn set_publishing(&self, mode: Publishing) -> Call<()> {
        self.with(async move |world| world.set_publishing(mode).await)
    }

    /// Waits until the name servers serve all changes. See [`World::wait_until_served`].
    #[track_caller]
    pub fn wait_until_served(&self) -> Call<()> {
        self.with(async move |world| world.wait_until_served().await)
    }

    /// Advances the wall clock, and runs the periodic tasks. See [`World::skip_time`].
    #[track_caller]
    pub fn skip_time(&self, time: Duration) -> Call<()> {
        self.with(async move |world| world.skip_time(time).await)
    }

    /// Keeps the present data for [`Self::reset`]. See [`World::save_seed`].
    #[track_caller]
    pub fn save_seed(&self) -> Call<()> {
        self.with(async move |world| world.save_seed().await)
    }

    /// Advances the wall clock of a held world. See [`World::advance`].
    #[track_caller]
    pub fn advance(&self, time: Duration) -> Call<()> {
        self.with(async move |world| {
            world.advance(time).await;
            Ok(())
        })
    }
}

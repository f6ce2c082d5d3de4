//! The API client of a shared world.

use bytes::Bytes;
use serde_json::Value;

use super::SharedWorld;
use super::thread::Call;
use crate::testing::{ApiClient, Failure, Method, RecordsetView, Reply, ZoneView};

/// An [`ApiClient`] that is `Send + Sync`, from [`SharedWorld::api`]. Cheap to clone.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SharedClient {
    pub(super) world: SharedWorld,
    pub(super) caller: Caller,
}

#[derive(Debug, Clone)]
pub(super) enum Caller {
    Admin,
    AllProjects,
    MemberOf(String),
}

impl SharedClient {
    /// Creates a primary zone. See [`ApiClient::create_zone`].
    #[track_caller]
    pub fn create_zone(&self, name: &str) -> Call<ZoneView> {
        let name = name.to_owned();
        self.call(async move |api| api.create_zone(&name).await)
    }

    /// Imports the text of a zone file. See [`ApiClient::import_zone`].
    #[track_caller]
    pub fn import_zone(&self, text: &str) -> Call<ZoneView> {
        let text = text.to_owned();
        self.call(async move |api| api.import_zone(&text).await)
    }

    /// Fetches a zone. See [`ApiClient::zone`].
    #[track_caller]
    pub fn zone(&self, id: &str) -> Call<ZoneView> {
        let id = id.to_owned();
        self.call(async move |api| api.zone(&id).await)
    }

    /// Lists all zones of the caller. See [`ApiClient::zones`].
    #[track_caller]
    pub fn zones(&self) -> Call<Vec<ZoneView>> {
        self.call(async move |api| api.zones().await)
    }

    /// Finds a zone by its name. See [`ApiClient::find_zone`].
    #[track_caller]
    pub fn find_zone(&self, name: &str) -> Call<Option<ZoneView>> {
        let name = name.to_owned();
        self.call(async move |api| api.find_zone(&name).await)
    }

    /// Deletes a zone. See [`ApiClient::delete_zone`].
    #[track_caller]
    pub fn delete_zone(&self, id: &str) -> Call<ZoneView> {
        let id = id.to_owned();
        self.call(async move |api| api.delete_zone(&id).await)
    }

    /// Creates a recordset. See [`ApiClient::create_recordset`].
    #[track_caller]
    pub fn create_recordset(
        &self,
        zone: &str,
        name: &str,
        kind: &str,
        records: &[&str],
    ) -> Call<RecordsetView> {
        let [zone, name, kind] = [zone, name, kind].map(str::to_owned);
        let records: Vec<String> = records.iter().copied().map(str::to_owned).collect();
        self.call(async move |api| {
            let records: Vec<&str> = records.iter().map(String::as_str).collect();
            api.create_recordset(&zone, &name, &kind, &records).await
        })
    }

    /// Lists all recordsets of the zone with this id. See [`ApiClient::recordsets`].
    #[track_caller]
    pub fn recordsets(&self, zone: &str) -> Call<Vec<RecordsetView>> {
        let zone = zone.to_owned();
        self.call(async move |api| api.recordsets(&zone).await)
    }

    /// Finds a recordset of the zone with this id, by its full name and its type. See [`ApiClient::lookup_recordset`].
    #[track_caller]
    pub fn lookup_recordset(&self, zone: &str, name: &str, kind: &str) -> Call<Option<RecordsetView>> {
        let [zone, name, kind] = [zone, name, kind].map(str::to_owned);
        self.call(async move |api| api.lookup_recordset(&zone, &name, &kind).await)
    }

    /// Fetches a recordset. See [`ApiClient::recordset`].
    #[track_caller]
    pub fn recordset(&self, zone: &str, id: &str) -> Call<RecordsetView> {
        let [zone, id] = [zone, id].map(str::to_owned);
        self.call(async move |api| api.recordset(&zone, &id).await)
    }

    /// Updates a recordset. See [`ApiClient::update_recordset`].
    #[track_caller]
    pub fn update_recordset(&self, zone: &str, id: &str, changes: &Value) -> Call<RecordsetView> {
        let [zone, id] = [zone, id].map(str::to_owned);
        let changes = changes.clone();
        self.call(async move |api| api.update_recordset(&zone, &id, &changes).await)
    }

    /// Deletes a recordset. See [`ApiClient::delete_recordset`].
    #[track_caller]
    pub fn delete_recordset(&self, zone: &str, id: &str) -> Call<RecordsetView> {
        let [zone, id] = [zone, id].map(str::to_owned);
        self.call(async move |api| api.delete_recordset(&zone, &id).await)
    }

    /// Updates a zone. See [`ApiClient::update_zone`].
    #[track_caller]
    pub fn update_zone(&self, id: &str, changes: &Value) -> Call<ZoneView> {
        let id = id.to_owned();
        let changes = changes.clone();
        self.call(async move |api| api.update_zone(&id, &changes).await)
    }

    /// Sends a request with an optional JSON body. See [`ApiClient::send`].
    #[track_caller]
    pub fn send(&self, method: Method, target: &str, body: Option<&Value>) -> Call<Reply> {
        let target = target.to_owned();
        let body = body.cloned();
        self.call(async move |api| api.send(method, &target, body.as_ref()).await)
    }

    /// Sends a raw body with further headers. See [`ApiClient::raw`].
    #[track_caller]
    pub fn raw(
        &self,
        method: Method,
        target: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Call<Reply> {
        let target = target.to_owned();
        let headers =
            Vec::from_iter(headers.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));
        let body = body.into();
        self.call(async move |api| {
            let headers = Vec::from_iter(headers.iter().map(|(name, value)| (name.as_str(), value.as_str())));
            api.raw(method, &target, &headers, body).await
        })
    }

    /// Sends any request, and returns the status and the body. See [`ApiClient::json`].
    #[track_caller]
    pub fn json(&self, method: Method, target: &str, body: Option<&Value>) -> Call<(u16, Value)> {
        let target = target.to_owned();
        let body = body.cloned();
        self.call(async move |api| api.json(method, &target, body.as_ref()).await)
    }

    #[track_caller]
    fn call<T: Send + 'static>(
        &self,
        request: impl AsyncFnOnce(ApiClient) -> Result<T, Failure> + Send + 'static,
    ) -> Call<T> {
        let caller = self.caller.clone();
        self.world.with(async move |world| {
            let api = match caller {
                Caller::Admin => world.api().clone(),
                Caller::AllProjects => world.all_projects(),
                Caller::MemberOf(project) => world.member_of(&project),
            };
            let address = world.deployment().api_address().ok_or("the API has no address")?;
            // Without a host, links would lead to port 9001, where a developer's own server may listen.
            request(api.with("Host", &address.to_string())).await
        })
    }
}

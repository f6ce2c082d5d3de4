//! Fixture for the matrix. The callers of a row share their resources until one may have changed them, so they
//! cannot affect each other.

use std::collections::BTreeSet;
use std::path::Path;

use actix_web::http::Method;
use ordain::testing::{ApiClient, Spec, World};
use ordain_config::{AdminExtension, Settings};
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_store::Value as Argument;
use ordain_store::repo::ownership::shares;
use serde_json::{Value, json};

use super::table::{self, Operation, Relation};
use super::{CALLERS, Switch};
use crate::support::neutron::Neutron;

const OWNER: &str = "owner";
const CALLER: &str = "caller";
/// Paths that need no authentication.
const PUBLIC_PATHS: [&str; 4] = ["/", "/console", "/healthcheck", "/openapi.json"];
/// Owner-only resources: a foreign one must get the same response as an unknown one.
const OWNER_ONLY: [&str; 7] = ["zone", "recordset", "share", "task", "accept", "fip", "token"];

/// A deployment with a held worker, so zones do not change in the background.
pub(crate) struct PolicyWorld {
    world: World,
    neutron: Neutron,
    made: usize,
}

/// The resources an operation acts on.
struct Props {
    zone: String,
    /// Placeholders in braces and their values.
    words: Vec<(String, String)>,
}

impl Props {
    /// The value of a placeholder.
    fn word(&self, word: &str) -> Option<&str> {
        let braced = format!("{{{word}}}");
        self.words.iter().find(|(known, _)| *known == braced).map(|(_, value)| value.as_str())
    }

    /// A copy with one placeholder overridden.
    fn with(&self, word: &str, value: &str) -> Self {
        let mut words = self.words.clone();
        words.insert(0, (format!("{{{word}}}"), value.to_owned()));
        Self { zone: self.zone.clone(), words }
    }

    fn fill(&self, text: &str) -> String {
        self.words.iter().fold(text.to_owned(), |text, (word, value)| text.replace(word, value))
    }
}

impl PolicyWorld {
    pub(crate) async fn start(folder: &Path) -> Self {
        let neutron = Neutron::start(folder);
        let roomy = |config: &mut Settings| {
            config.central.quotas.zones = -1;
            config.api.enable_api_admin = true;
            config.api.enabled_extensions_admin = AdminExtension::ALL.to_vec();
            let region = ordain_config::RegionUrl { region: String::from("R1"), url: neutron.url("R1") };
            config.neutron.endpoints = vec![region];
        };
        let world = World::start(Spec::held().typed().configured(roomy)).await.unwrap();
        // Some operations create TLDs, after which every zone must be below a listed one.
        for tld in ["example", "test", "arpa"] {
            let made =
                world.api().json(Method::POST, "/v2/tlds", Some(&json!({ "name": tld }))).await.unwrap();
            assert_eq!(made.0, 201, "{}", made.1);
        }
        Self { world, neutron, made: 0 }
    }

    /// Method and path of each served operation that requires authentication.
    pub(crate) fn served(&self) -> BTreeSet<String> {
        let paths = self.world.api().document()["paths"].as_object().unwrap();
        let documented = paths.iter().flat_map(|(path, methods)| {
            methods.as_object().unwrap().keys().map(move |method| (method.to_ascii_uppercase(), path))
        });
        documented
            .filter(|(_, path)| *path != "/v2")
            .filter(|(_, path)| {
                !PUBLIC_PATHS
                    .iter()
                    .any(|open| path == open || path.starts_with(&format!("{open}/")) && *open != "/")
            })
            .map(|(method, path)| table::kind(&method, path))
            .collect()
    }

    /// The status codes of one operation, in the order of [`CALLERS`].
    pub(crate) async fn row(&mut self, operation: &Operation, relation: Relation) -> Vec<String> {
        let (mut cells, mut unchanged) = (Vec::new(), None);
        for (_, roles, switch) in CALLERS {
            let (props, before) = match unchanged.take() {
                Some(unchanged) => unchanged,
                None => {
                    let props = self.props(operation, relation).await;
                    let before = self.everything(&props).await;
                    (props, before)
                }
            };
            let (status, cell) = self.cell(operation, relation, &props, roles, switch).await;
            if status >= 400 {
                assert_eq!(
                    self.everything(&props).await,
                    before,
                    "{} was rejected but changed state",
                    operation.line
                );
            }
            cells.push(cell);
            unchanged = (status >= 400 || operation.method == "GET").then_some((props, before));
        }
        cells
    }

    /// Runs the operation as one caller, and returns its status and its table cell.
    async fn cell(
        &self,
        operation: &Operation,
        relation: Relation,
        props: &Props,
        roles: &str,
        switch: Switch,
    ) -> (u16, String) {
        let project = if matches!(switch, Switch::NoProject | Switch::System) { "" } else { CALLER };
        let caller = self.world.api().clone().caller(project, roles);
        let caller = match switch {
            Switch::Nothing | Switch::NoProject => caller,
            Switch::System => caller.with("OpenStack-System-Scope", "all"),
            Switch::AllProjects => caller.with("X-Auth-All-Projects", "true"),
            Switch::Sudo => caller.with("X-Auth-Sudo-Project-ID", props.word("owner").unwrap()),
        };
        let (status, answer) = ask(&caller, operation, props).await;
        let id = OWNER_ONLY.iter().rev().find(|word| operation.path.contains(&format!("{{{word}}}")));
        if let (Relation::Foreign, Switch::Nothing, Some(word)) = (relation, switch, id) {
            let (known, unknown) = (props.word(word).unwrap().to_owned(), uuid::Uuid::new_v4().to_string());
            if *word == "zone" || status == 404 {
                let elsewhere = ask(&caller, operation, &props.with(word, &unknown)).await;
                let (answer, elsewhere) =
                    (answer.replace(&known, "ID"), (elsewhere.0, elsewhere.1.replace(&unknown, "ID")));
                assert_eq!(
                    (status, &answer),
                    (elsewhere.0, &elsewhere.1),
                    "{}: a foreign {word} is distinguishable from a missing one",
                    operation.line
                );
                return (status, status.to_string());
            }
        }
        let is_list = operation.method == "GET" && !operation.path.contains("{zone}");
        let fip = props.word("fip").unwrap();
        let cell = match (is_list, status, answer.contains(&props.zone) || answer.contains(fip)) {
            (true, 200, true) => String::from("200+"),
            (true, 200, false) => String::from("200-"),
            _ => status.to_string(),
        };
        (status, cell)
    }

    async fn props(&mut self, operation: &Operation, relation: Relation) -> Props {
        let owner = if relation == Relation::Own { CALLER } else { OWNER };
        self.made += 1;
        let name = format!("z{}.example.", self.made);
        let owned = self.world.api().clone().member_of(owner);
        let zone = owned.create_zone(&name).await.unwrap().id;
        if matches!(relation, Relation::Shared | Relation::Guest) {
            let id: ZoneId = zone.parse().unwrap();
            let (owner, target) = (ProjectId::new(owner), ProjectId::new(CALLER));
            let (owner, target, now) = (&owner, &target, self.world.clock().now());
            let shared = self
                .world
                .store()
                .transact(|tx| Box::pin(shares::insert(tx, uuid::Uuid::new_v4(), id, owner, target, now)));
            shared.await.unwrap();
        }
        let maker =
            if relation == Relation::Guest { self.world.api().clone().member_of(CALLER) } else { owned };
        let recordset = maker.create_recordset(&zone, &format!("www.{name}"), "A", &["192.0.2.1"]).await;
        let word = |word: &str, value: &str| (format!("{{{word}}}"), value.to_owned());
        let fip = uuid::Uuid::new_v4().to_string();
        let (third, fourth) = (self.made / 200 % 256, self.made % 200);
        let address = format!("198.51.{third}.{fourth}");
        self.neutron.has(&[("R1", &[(&fip, &address, owner)])]);
        let words = vec![
            word("fip", &fip),
            word("zone", &zone),
            word("name", &name),
            word("recordset", &recordset.unwrap().id),
            word("fresh", &format!("new{}", self.made)),
            word("owner", owner),
            word("caller", CALLER),
            word("pool", &PoolId::DEFAULT.to_string()),
        ];
        let mut props = Props { zone, words };
        if operation.path.contains("{token}") {
            props.words.push(word("token", &self.token(owner).await));
        }
        for (name, how) in &operation.given {
            let admin = self.world.api().clone().caller(owner, "admin");
            let (status, answer) = ask(&admin, how, &props).await;
            assert!(status < 300, "{}: {status} {answer}", how.line);
            let answer: Value = serde_json::from_str(&answer).unwrap();
            let member = |member: &str| answer[member].as_str().unwrap_or_default().to_owned();
            props.words.push((format!("{{{name}}}"), member("id")));
            props.words.push((format!("{{{name}.key}}"), member("key")));
            if how.path.contains("/tasks/") && member("status") == "PENDING" {
                let kind = if how.path.ends_with("export") { "exports" } else { "imports" };
                self.finished(&admin, &format!("/v2/zones/tasks/{kind}/{}", member("id"))).await;
            }
        }
        props
    }

    /// Stores a token, which an API without authentication does not make, and returns its id.
    async fn token(&self, owner: &str) -> String {
        let id = uuid::Uuid::new_v4();
        let insert = "INSERT INTO api_tokens (id, hash, is_sign_in, project_id, name, name_key, roles, created_at) \
                      VALUES ($1, $2, 0, $3, $2, $2, '[]', $4)";
        let arguments: Vec<Argument> =
            vec![id.into(), id.to_string().as_str().into(), owner.into(), self.world.clock().now().into()];
        self.world.store().transact(|tx| tx.query(insert.into(), arguments.clone())).await.unwrap();
        id.to_string()
    }

    /// Waits until a task has finished.
    async fn finished(&self, admin: &ApiClient, path: &str) {
        let over = async || Ok(admin.json(Method::GET, path, None).await?.1["status"] != "PENDING");
        self.world.until("the task to finish", over).await.unwrap();
    }

    /// The zone with its recordsets, shares and update keys, as an all-projects admin sees them.
    async fn everything(&self, props: &Props) -> Vec<Value> {
        let admin = self.world.api().clone().with("X-Auth-All-Projects", "true");
        let mut all = Vec::new();
        for below in ["", "/recordsets", "/shares", "/update_keys"] {
            let path = format!("/v2/zones/{}{below}", props.zone);
            let mut answer = admin.json(Method::GET, &path, None).await.unwrap().1;
            // The error for a deleted zone has one.
            answer["request_id"].take();
            all.push(answer);
        }
        all
    }
}

/// Sends the request and returns the status and the body, with the request ID blanked.
async fn ask(caller: &ApiClient, operation: &Operation, props: &Props) -> (u16, String) {
    let mut caller = caller.clone();
    if let Some((name, value)) = &operation.header {
        caller = caller.with(name, value);
    }
    let method: Method = operation.method.parse().unwrap();
    let body = operation.body.as_deref().map(|body| serde_json::from_str(&props.fill(body)).unwrap());
    let reply = caller.send(method, &props.fill(&operation.path), body.as_ref()).await.unwrap();
    let mut answer: Value = serde_json::from_slice(&reply.body).unwrap_or(Value::Null);
    if let Some(answer) = answer.as_object_mut() {
        answer.insert("request_id".to_owned(), json!(null));
    }
    (reply.status.as_u16(), answer.to_string())
}

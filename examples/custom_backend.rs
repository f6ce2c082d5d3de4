//! A custom pool driver: keeps one file per zone in a folder, for a name server that includes them in its configuration.
//!
//! `cargo run --example custom_backend -- ordain.toml` runs all services with it until Ctrl-C. The file that
//! `[pools] file` names can then use the driver:
//!
//! ```yaml
//! targets:
//!   - type: zone_list
//!     masters: [{ host: 192.0.2.1, port: 5354 }]
//!     options: { host: 192.0.2.11, folder: /etc/nameserver/zones.d }
//! ```

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use ordain::actors::worker::backends::{Backend, BackendError, Effect, ZoneSpec};
use ordain::config::designate::Needs;
use ordain::config::load::Sources;
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::domain::pool::Target;
use tokio::fs;

#[derive(Debug)]
struct ZoneList {
    folder: PathBuf,
    masters: Vec<String>,
}

impl ZoneList {
    /// Validates the options. An error here is reported with its place in the pool file.
    fn new(target: &Target) -> Result<Self, BackendError> {
        let missing = || BackendError::Misconfigured { reason: "the option folder is missing".into() };
        let folder = target.options.get("folder").ok_or_else(missing)?.into();
        Ok(Self { folder, masters: target.masters.iter().map(ToString::to_string).collect() })
    }

    /// Named by the id, because a zone's name can contain a slash.
    fn file(&self, zone: &ZoneSpec) -> PathBuf {
        self.folder.join(format!("{}.conf", zone.id))
    }
}

/// The worker retries after this kind of error.
fn retryable(error: &io::Error) -> BackendError {
    BackendError::Unreachable { reason: error.to_string() }
}

#[async_trait]
impl Backend for ZoneList {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        let (file, wanted) =
            (self.file(zone), format!("secondary {} {}\n", zone.name, self.masters.join(" ")));
        if fs::read_to_string(&file).await.is_ok_and(|found| found == wanted) {
            return Ok(Effect::Unchanged);
        }
        fs::write(file, wanted).await.map(|()| Effect::Changed).map_err(|error| retryable(&error))
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        match fs::remove_file(self.file(zone)).await {
            Ok(()) => Ok(Effect::Changed),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Effect::Unchanged),
            Err(error) => Err(retryable(&error)),
        }
    }
}

async fn start(sources: &Sources) -> anyhow::Result<Deployment> {
    let mut dependencies = Dependencies::real();
    dependencies.backends =
        dependencies.backends.with("zone_list", |target| Ok(Arc::new(ZoneList::new(target)?)));
    let mut deployment = Deployment::launch_with(
        sources.settings(Needs::EVERYTHING)?,
        &Services::of(ServiceName::WITHOUT_SINK),
        dependencies,
    )
    .await?;
    deployment.ready().await?;
    Ok(deployment)
}

fn main() -> anyhow::Result<()> {
    let file = std::env::args().nth(1).ok_or_else(|| anyhow::anyhow!("usage: custom_backend ordain.toml"))?;
    actix_rt::System::new().block_on(async {
        let deployment = start(&Sources::of_process(Some(file.as_ref()))).await?;
        tokio::signal::ctrl_c().await?;
        deployment.drain().await;
        Ok(())
    })
}

#[test]
fn pool_file_can_name_the_custom_driver() -> anyhow::Result<()> {
    actix_rt::System::new().block_on(async {
        let folder = tempfile::tempdir()?;
        let (path, zones) = (folder.path().display(), folder.path().join("zones.d"));
        fs::create_dir(&zones).await?;
        // A port of this test's own receives the NOTIFY and the polls.
        let server = tokio::net::UdpSocket::bind("127.0.0.1:0").await?;
        let at = format!("host: 127.0.0.1, port: {}", server.local_addr()?.port());
        let pools = format!(
            "[{{ name: default, ns_records: [{{ hostname: ns.example.net. }}], nameservers: [{{ {at} }}], targets: \
             [{{ type: zone_list, masters: [{{ {at} }}], options: {{ {at}, folder: '{path}/zones.d' }} }}] }}]"
        );
        fs::write(folder.path().join("pools.yaml"), pools).await?;
        let config = format!(
            "api.listen = ['127.0.0.1:0']\nmdns.listen = ['127.0.0.1:0']\ndatabase.url = 'sqlite:{path}/ordain.db'\n\
             coordinator.state_path = '{path}/coordinator'\npools.file = '{path}/pools.yaml'\n"
        );
        let file = folder.path().join("ordain.toml");
        fs::write(&file, config).await?;
        let deployment = start(&Sources::of_process(Some(&file))).await?;

        let url = format!("http://{}/v2/zones", deployment.api_address().ok_or(io::Error::other("no API"))?);
        let body = Some(r#"{"name": "example.org.", "email": "admin@example.org"}"#.into());
        let limit = std::time::Duration::from_secs(60);
        let request = ordain::remote::http::HttpRequest { method: "POST".parse()?, url, body, headers: Vec::new() };
        ordain::remote::http::HttpClient::new(None, limit)?.send(request).await?;
        // The server is notified once the driver has succeeded. NOTIFY has the opcode 4.
        let mut message = [0_u8; 512];
        while (message[2] >> 3) & 0xf != 4 {
            tokio::time::timeout(limit, server.recv(&mut message)).await??;
        }
        let entry = fs::read_dir(&zones).await?.next_entry().await?.ok_or(io::Error::other("no file"))?;
        assert!(fs::read_to_string(entry.path()).await?.starts_with("secondary example.org. 127.0.0.1:"));
        deployment.drain().await;
        Ok(())
    })
}

#[cfg(feature = "testing")]
#[test]
fn test_world_takes_the_custom_driver() {
    use ordain::actors::worker::backends::Backends;
    use ordain::testing::{Spec, Status, World, run};

    run(async {
        let folder = tempfile::tempdir()?;
        let (path, at) = (folder.path().display(), "host: mdns.world, port: 53");
        let pools = format!(
            "[{{ name: default, nameservers: [{{ {at} }}], targets: \
             [{{ type: zone_list, masters: [{{ {at} }}], options: {{ {at}, folder: '{path}' }} }}] }}]"
        );
        std::fs::write(folder.path().join("pools.yaml"), pools)?;
        let backends = Backends::default().with("zone_list", |target| Ok(Arc::new(ZoneList::new(target)?)));
        let spec = Spec::all_in_one().with_toml(&format!("pools.file = '{path}/pools.yaml'"))?;
        let world = World::start(spec.with_backends(&backends)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.await_zone(&zone.id, Status::Active).await?;
        assert!(folder.path().join(format!("{}.conf", zone.id)).exists());
        Ok(())
    });
}

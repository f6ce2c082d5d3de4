//! `ordain init --cluster`: sets up the first host of a cluster, or turns a server on SQLite into it.

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use ordain::internal::actors::central::pools::apply::{self, Options};
use ordain::internal::deployment::{check_certificate, host_setup, stored_pools};
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::auth::made_key::KeyFate;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::suggestion::suggest;
use ordain_runtime::clock::Clock;
use ordain_store::Store;

use super::hosts::{Host, Hosts};
use super::join_file::JoinFile;
use super::{UNCHANGED, check_listeners, dns_port, host_token, is_set_up, pool, settings_of};
use crate::cli::config_file::ConfigFile;
use crate::cli::init::files::{self, Access, NewFiles};
use crate::cli::init::name_server::{LocalAddresses, from_here};
use crate::cli::init::pool_editor::PoolEditor;
use crate::cli::init::{Init, prompt_for_secret, summary, templates};
use crate::cli::{read, run_in_system, warn};

/// Fewer hosts have no majority after the loss of one.
pub(super) const MIN_HOSTS: usize = 3;

/// Returns the text for the operator.
pub(super) fn run(init: &Init) -> anyhow::Result<String> {
    let hosts = Hosts::new(&init.name_servers()?, &init.peers)?;
    ensure!(hosts.all.len() >= MIN_HOSTS, "a cluster needs {MIN_HOSTS} hosts or more; name each with --ns");
    let local = LocalAddresses::read()?;
    let own = hosts.own(init.own_name.as_ref(), |ip| local.has(ip))?;
    let mut text = if is_set_up(&init.config)? {
        ensure!(
            Hosts::read_beside(&init.config)? == hosts,
            "{UNCHANGED}: this host is in a cluster with other hosts, which {} lists. `ordain pool change-address` \
             corrects an address. To start again without any zones, stop Ordain on every host, empty that file's \
             folder and {}, and use a new database",
            Hosts::file_beside(&init.config).display(),
            init.data_dir.display()
        );
        super::already_set_up(&init.config)?
    } else if init.convert {
        convert(init, &hosts, own)?
    } else {
        create(init, &hosts, own)?
    };

    let file = init.config.with_file_name("cluster.join");
    // The host is set up by now, and a converted server answers no DNS until it starts.
    if let Err(error) = write_join_file(&init.config, &file) {
        warn(format_args!("no join file was written: {error:#}; correct that, and repeat this command"));
    }
    let others = Vec::from_iter(hosts.all.iter().filter(|host| *host != own).map(Host::name)).join(", ");
    text += &format!(
        "Copy {} to {others}, and run this on each:\n  ordain init --join cluster.join --start\n\
         That file holds the database's password and the secrets key, so keep it only in a safe place.\n\
         Periodic work, such as signing, begins once all hosts have started.\n\n{}",
        file.display(),
        summary::keep_the_key(&init.config)
    );
    Ok(text)
}

fn write_join_file(config: &Path, file: &Path) -> anyhow::Result<()> {
    let deployment = run_in_system(host_setup::deployment_id(&settings_of(config)?))?;
    files::write_private(file, &JoinFile::collect(config, deployment, Hosts::default())?.to_text()?)
}

fn create(init: &Init, hosts: &Hosts, own: &Host) -> anyhow::Result<String> {
    init.expect_new_server()
        .context("this host has a server; --convert turns one on SQLite into a cluster")?;
    let others = hosts.all.iter().filter(|host| *host != own);
    let servers = Vec::from_iter([own].into_iter().chain(others).map(|host| host.server.clone()));
    let setup = init.to_setup(servers, false)?;
    let mut config = configure(init, &templates::config(&setup), hosts, own)?;
    config.remove_pool_file();
    let settings = config.settings()?;
    let pool = pool::of_hosts(hosts, dns_port(&settings)?)?;

    let token = SecretToken::of(rand::random());
    let mut files = NewFiles::new(&init.data_dir);
    files.add(setup.secret_file(), format!("{}\n", token.reveal()), Access::Operator);
    files.add(Hosts::file_beside(&init.config), hosts.to_text()?, Access::ServiceReads);
    files.add(init.config.clone(), config.text(), Access::ServiceReads);
    files.create_after(|| {
        run_in_system(async {
            let store = host_setup::create_deployment(&settings).await?;
            stored_pools::ignore_files(&store).await?;
            apply::apply(&store, Clock::system(), &[pool], Options::default()).await?;
            host_token::revoke(&store, &settings, own, hosts, KeyFate::PassTo("admin")).await?;
            host_token::put(&store, "admin", own, &token).await
        })
    })?;
    Ok(format!("{}{}", files.summary(), summary::access_and_registrar(&setup, &token)))
}

fn convert(init: &Init, hosts: &Hosts, own: &Host) -> anyhow::Result<String> {
    let old_text = read(&init.config)?;
    let old = ConfigFile::parse(&old_text)?.settings()?;
    ensure!(
        matches!(old.database.url, DatabaseUrl::SqliteFile(_)),
        "--convert needs the server's SQLite file in [database] url, and changes that key itself"
    );
    let pool_path = old.pools_file.as_deref().context("the configuration has no [pools] file")?;
    let config = configure(init, &old_text, hosts, own)?;
    let settings = config.settings()?;
    run_in_system(host_setup::expect_copy(&old, &settings)).context(UNCHANGED)?;
    // The server has polled itself at addresses such as loopback, which mean another server on the other hosts.
    let former = Vec::from_iter(old.mdns.listen.iter().copied().map(from_here));
    let mut editor = PoolEditor::of_file(pool_path)?;
    pool::add_host(&mut editor, own, dns_port(&settings)?, &former)
        .with_context(|| format!("cannot edit {}", pool_path.display()))?;

    // The configuration is last, so that an interrupted run can be repeated.
    let kept = init.config.with_extension("toml.sqlite");
    files::write_like(&kept, &old_text, &init.config)?;
    files::write_like(&Hosts::file_beside(&init.config), &hosts.to_text()?, &init.config)?;
    editor.save(&settings)?;
    files::write_like(&init.config, &config.text(), &init.config)?;
    let others = hosts.all.iter().filter(|host| *host != own).map(|host| String::from(host.server.clone()));
    let others = Vec::from_iter(others);
    let others = Vec::from_iter(others.iter().map(|host| host as &dyn std::fmt::Display));
    Ok(format!(
        "Converted {}. The former configuration is {}.\n\n\
         The NS records are unchanged. Once the other hosts have joined, run this on each host in turn:\n  \
         {} && systemctl restart ordain\n\n",
        init.config.display(),
        kept.display(),
        suggest("ordain cluster add-host {}", &others)
    ))
}

/// Asks for the URLs, and makes this host's configuration from that of a single server. It changes nothing.
fn configure(init: &Init, single: &str, hosts: &Hosts, own: &Host) -> anyhow::Result<ConfigFile> {
    let database = ask_for_database()?;
    let brokers = ask_for_brokers(init.broker)?;
    let mut config = ConfigFile::parse(&single.replacen("on SQLite.", "in a cluster.", 1))?;
    config.share(&database, &brokers, hosts)?;
    config.identify_as(own, init)?;
    let settings = config.settings()?;
    check_listeners(&settings)?;
    check_certificate(&settings)?;
    warn_of_local_database(&settings, own);
    run_in_system(host_setup::check_broker(&settings)).context(UNCHANGED)?;
    Ok(config)
}

fn ask_for_database() -> anyhow::Result<String> {
    const FORM: &str = "postgresql://USER:PASSWORD@HOST/DATABASE";
    let url = prompt_for_secret(&format!("URL of the database ({FORM}): "))
        .context("expected the database's URL on standard input")?;
    let is_postgres = url.starts_with("postgresql://") || url.starts_with("postgres://");
    ensure!(is_postgres, "invalid database URL: expected {FORM}");
    if let Some(problem) = Store::url_problem(&url) {
        bail!("invalid database URL: {problem}");
    }
    Ok(url)
}

fn ask_for_brokers(has_broker: bool) -> anyhow::Result<Vec<String>> {
    if !has_broker {
        return Ok(Vec::new());
    }
    let line = prompt_for_secret(
        "URLs of the RabbitMQ nodes (amqps://USER:PASSWORD@HOST/VHOST), separated by spaces: ",
    )
    .context("expected the broker's URLs on the second line of standard input")?;
    // A comma can also separate the hosts of one URL.
    let line = line.replace(",amqp://", " amqp://").replace(",amqps://", " amqps://");
    let urls = Vec::from_iter(line.split_whitespace().map(|url| url.trim_end_matches(',').to_owned()));
    ensure!(!urls.is_empty(), "--broker needs at least one URL");
    Ok(urls)
}

/// Warns of a URL that means another server on the other hosts.
fn warn_of_local_database(settings: &Settings, own: &Host) {
    let name = crate::cli::database_name::of(&settings.database.url);
    let is_local = ["@localhost", "@127.", "@[::1]"].iter().any(|host| name.contains(host));
    if is_local && !own.raft.ip().is_loopback() {
        warn(
            "the database's URL names this host by loopback, so every other host needs a proxy at that address",
        );
    }
}

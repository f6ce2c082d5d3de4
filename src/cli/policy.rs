//! `ordain policy`: lists and evaluates the effective policy rules.

use std::process::ExitCode;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use ordain::internal::deployment::policy::{load_with_origins, warnings};
use ordain_config::designate::Needs;
use ordain_domain::auth::identity::{CallerFlags, Identity, TokenScope};
use ordain_domain::auth::policy::{Decision, PolicyInForce, Rule, Target};
use ordain_domain::ids::ProjectId;
use ordain_remote::policy::PolicyEnforcer;

use super::Configured;

#[derive(Debug, Subcommand)]
pub(super) enum PolicyCommand {
    /// List the effective rules, one per line: name, expression, and source file and line.
    List {
        /// List only rules defined in policy files.
        #[arg(long)]
        changed: bool,
        #[command(flatten)]
        from: Configured,
    },
    /// Evaluate a rule for a caller. Prints `allowed`, `forbidden` or `wrong scope`; exits with 0 only if allowed.
    Check(Box<Question>),
}

/// The rule, caller and target to evaluate.
#[derive(Debug, Args)]
pub(super) struct Question {
    /// Rule name, as shown by `ordain policy list`.
    rule: Rule,
    /// The caller's roles.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    roles: Vec<String>,
    /// The caller's project.
    #[arg(long, value_name = "ID")]
    project: Option<String>,
    /// The caller's user id.
    #[arg(long, value_name = "ID")]
    user: Option<String>,
    /// Scope of the caller's token: project, domain or system.
    #[arg(long, value_name = "SCOPE", default_value = "project", value_parser = scope)]
    scope: TokenScope,
    /// Evaluate as a request for all projects.
    #[arg(long)]
    all_projects: bool,
    /// Target attribute, such as `project_id=p1`, `zone_type=SECONDARY` or `zone_shared=true`. Unless these say
    /// otherwise, the target is in a primary zone of the caller's project.
    #[arg(long, value_name = "KEY=VALUE", value_parser = attribute)]
    target: Vec<(String, String)>,
    #[command(flatten)]
    from: Configured,
}

impl PolicyCommand {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self {
            Self::List { changed, from } => list(&from, changed).map(|()| ExitCode::SUCCESS),
            Self::Check(args) => check(&args),
        }
    }
}

fn list(from: &Configured, changed: bool) -> anyhow::Result<()> {
    let config = from.settings(Needs::NOTHING)?;
    let (policy, origins) = load_with_origins(&config).map_err(super::InvalidConfigFile)?;
    warnings(&config)?.iter().for_each(super::warn);
    let lines = policy.texts().filter_map(|(name, text)| match origins.get(name) {
        Some(origin) => Some(format!("{name}\t{}\t{origin}\n", text.trim())),
        None if changed => None,
        None => Some(format!("{name}\t{text}\tbuilt in\n")),
    });
    super::print_stdout(lines.collect::<String>())
}

fn check(args: &Question) -> anyhow::Result<ExitCode> {
    let config = args.from.settings(Needs::NOTHING)?;
    let (policy, _) = load_with_origins(&config).map_err(super::InvalidConfigFile)?;
    warnings(&config)?.iter().for_each(super::warn);
    let caller = Identity {
        user: args.user.clone(),
        project: args.project.clone().map(ProjectId::new),
        roles: args.roles.clone(),
        scope: args.scope,
        flags: CallerFlags { all_projects: args.all_projects, ..CallerFlags::default() },
        ..Identity::default()
    };
    let mut target = Target { zone_type: Some("PRIMARY"), ..Target::owned_by(caller.project.as_ref()) };
    for (key, value) in &args.target {
        target.set(key, value).with_context(|| format!("unknown target attribute {key}"))?;
    }
    let runtime = tokio::runtime::Runtime::new().context("failed to start the async runtime")?;
    let enforcer = PolicyEnforcer::new(PolicyInForce::new(policy), &config.policy, runtime.handle().clone())?;
    let (word, code) = match runtime.block_on(enforcer.decide(args.rule, &caller, &target))? {
        Decision::Allowed => ("allowed", ExitCode::SUCCESS),
        Decision::Forbidden => ("forbidden", ExitCode::FAILURE),
        Decision::WrongScope => ("wrong scope", ExitCode::FAILURE),
    };
    super::print_stdout(format_args!("{word}\n"))?;
    Ok(code)
}

fn scope(word: &str) -> Result<TokenScope, String> {
    match word {
        "project" => Ok(TokenScope::Project),
        "domain" => Ok(TokenScope::Domain),
        "system" => Ok(TokenScope::System),
        _ => Err(String::from("must be project, domain or system")),
    }
}

fn attribute(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or_else(|| String::from("must be KEY=VALUE"))?;
    Ok((key.to_owned(), value.to_owned()))
}

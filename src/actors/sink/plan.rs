//! Runs the enabled handlers on one notification, without I/O.
//!
//! Invariant: a handler that fails or panics affects only its own event.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use ordain_config::{HandlerConfig, SinkConfig};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::sink::{Resource, ResourceState, Version};
use ordain_domain::time::Timestamp;

use super::api::{Effect, Report};
use super::{Handler, Handlers, Notification, Target};

/// The enabled handlers with their settings.
#[derive(Debug, Clone)]
pub struct Planner(Vec<(HandlerConfig, Arc<dyn Handler>)>);

impl Planner {
    /// Looks up the handlers that `config` enables.
    ///
    /// # Errors
    /// If one is not in `handlers`.
    pub fn new(config: &SinkConfig, handlers: &Handlers) -> Result<Self, String> {
        let enabled = config.handlers.iter().map(|config| Ok((config.clone(), handlers.get(&config.name)?)));
        enabled.collect::<Result<_, _>>().map(Self)
    }

    /// The zone of each enabled handler.
    pub(super) fn zones(&self) -> impl Iterator<Item = ZoneId> {
        self.0.iter().map(|(config, _)| config.zone_id)
    }

    /// The zone of the enabled handler `name`.
    pub(super) fn zone_of(&self, name: &str) -> Option<ZoneId> {
        self.0.iter().find(|(config, _)| config.name == name).map(|(config, _)| config.zone_id)
    }

    /// Returns the effects of a message body, none of them applied yet. `zone_name` gives the name of a zone, or the
    /// reason why it cannot be used. An event without a timestamp counts as published `now`.
    #[must_use]
    pub fn plan(
        &self,
        body: &[u8],
        now: Timestamp,
        zone_name: impl Fn(ZoneId) -> Result<Name, String>,
    ) -> Report {
        let event = match Notification::parse(body) {
            Ok(event) => event,
            Err(error) => return Report { problems: vec![error.to_string()], ..Report::default() },
        };
        let mut report = Report { event_type: event.event_type().to_owned(), ..Report::default() };
        for (config, handler) in &self.0 {
            let mut problems = Vec::new();
            let run = AssertUnwindSafe(|| {
                if !handler.accepts(event.event_type()) {
                    return Ok(None);
                }
                let zone = zone_name(config.zone_id)?;
                effect(&**handler, &event, Target { zone: &zone, config }, now, &mut problems)
            });
            match catch_unwind(run).unwrap_or_else(|_| Err(String::from("the handler panicked"))) {
                Ok(effect) => report.effects.extend(effect),
                Err(problem) => problems.push(problem),
            }
            report.problems.extend(problems.iter().map(|problem| format!("{}: {problem}", config.name)));
        }
        report
    }
}

fn effect(
    handler: &dyn Handler,
    event: &Notification,
    target: Target<'_>,
    now: Timestamp,
    problems: &mut Vec<String>,
) -> Result<Option<Effect>, String> {
    let at = event.timestamp().map_err(|error| error.to_string())?.unwrap_or(now);
    let Some(change) = handler.handle(event, target).map_err(|error| error.to_string())? else {
        return Ok(None);
    };
    *problems = change.problems;
    // An event that yields no usable name must not remove the records that its resource has.
    if !problems.is_empty() && change.records.as_ref().is_some_and(Vec::is_empty) {
        return Ok(None);
    }
    let state = ResourceState {
        resource: Resource { handler: target.config.name.clone(), kind: change.kind, id: change.id },
        version: Version { revision: change.revision, at },
        records: change.records,
    };
    state.check()?;
    Ok(Some(Effect { zone_name: target.zone.clone(), state, outcome: None }))
}

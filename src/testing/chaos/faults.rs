//! What is broken, and for how long.
//!
//! Invariants: nothing happens that a region does not have to bear; whatever is broken by itself is mended by itself, except for
//! what [`Region::heal`] mends at the end; a fault that followed upon another lasts as long as it was to.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;

use super::database::Sea;
use super::region::{Region, SERVERS};
use super::schedule_rng::Dice;
use crate::dns::fake_server::Manner;
use crate::transport::ChaosPlan;

/// Whoever breaks things.
pub(super) struct Gremlin {
    pub(super) region: Rc<Region>,
    pub(super) dice: Dice,
    /// Zones that a server was made to forget.
    pub(super) forgotten: Rc<RefCell<Vec<String>>>,
}

impl Gremlin {
    /// Breaks one thing and, after a while, mends it.
    pub(super) async fn strike(mut self) {
        let places = self.region.places.len();
        let at = self.dice.below(places);
        let lasts = self.dice.millis(200..=12_000);
        let name = self.region.places[at].name.clone();
        match self.dice.below(100) {
            0..22 => self.kill(&[at], lasts).await,
            22..28 => self.kill(&(0..places).collect::<Vec<_>>(), lasts).await,
            28..34 => {
                self.fault(format_args!("{name} is told to stop"));
                self.region.drain(at).await;
                sleep(lasts / 4).await;
                self.region.start(at);
            }
            34..50 => self.weather(lasts).await,
            50..58 => {
                let cut = ChaosPlan { lose: 1.0, break_off: 1.0, ..ChaosPlan::CALM };
                self.fault(format_args!("nothing gets out of {name} for {lasts:?}"));
                self.region.turn(at, cut);
                sleep(lasts).await;
                self.region.calm(at, cut);
            }
            58..66 => {
                self.fault(format_args!("{name} cannot be found for {lasts:?}"));
                let deaf = self.region.instances(at);
                self.region.ether.deafen(&deaf);
                sleep(lasts).await;
                self.region.ether.hear(&deaf);
            }
            66..74 => {
                // What it sends meanwhile arrives after others have taken over.
                let late = ChaosPlan { delay: 0.7, longest_delay: lasts, ..ChaosPlan::CALM };
                self.fault(format_args!("{name} does not reach the coordinator for {lasts:?} and is late"));
                self.region.turn(at, late);
                self.region.places[at].cut.store(true, Ordering::Relaxed);
                sleep(lasts).await;
                self.region.places[at].cut.store(false, Ordering::Relaxed);
                self.region.calm(at, late);
            }
            74..82 => self.sea(at, lasts).await,
            _ => self.server(lasts).await,
        }
    }

    fn fault(&self, line: std::fmt::Arguments<'_>) {
        self.region.trace.fault(line);
    }

    async fn kill(&self, places: &[usize], lasts: Duration) {
        for &at in places {
            self.fault(format_args!("{} is killed for {:?}", self.region.places[at].name, lasts / 2));
            self.region.kill(at);
        }
        sleep(lasts / 2).await;
        for &at in places {
            self.region.start(at);
        }
    }

    /// Messages of everybody fare badly.
    async fn weather(&mut self, lasts: Duration) {
        let plan = ChaosPlan {
            lose: self.dice.part() * 0.5,
            duplicate: self.dice.part() * 0.5,
            delay: self.dice.part() * 0.5,
            longest_delay: self.dice.millis(20..=5000),
            break_off: self.dice.part() * 0.2,
        };
        self.fault(format_args!("for {lasts:?} {plan:?}"));
        for at in 0..self.region.places.len() {
            self.region.turn(at, plan);
        }
        sleep(lasts).await;
        for at in 0..self.region.places.len() {
            self.region.calm(at, plan);
        }
    }

    /// The database is slow, refuses, or does not say whether it committed.
    async fn sea(&mut self, at: usize, lasts: Duration) {
        let sea = Sea {
            slow: 30 + 10 * u32::from(self.dice.percent(50)),
            longest: self.dice.millis(5..=4000),
            refuses: if self.dice.percent(40) { 30 } else { 0 },
            unsettled: if self.dice.percent(40) { 20 } else { 0 },
        };
        self.fault(format_args!("{} for {lasts:?}: {sea:?}", self.region.places[at].name));
        *self.region.places[at].sea.lock() = sea;
        sleep(lasts).await;
        let mut now = self.region.places[at].sea.lock();
        if *now == sea {
            *now = Sea::CALM;
        }
    }

    /// A name server is silent, refuses, fails, lags, or has lost a zone.
    async fn server(&mut self, lasts: Duration) {
        let number = 1 + self.dice.below(SERVERS);
        let server = self.region.server(number);
        let manner = match self.dice.below(5) {
            0 => Manner::Silent,
            1 => Manner::Refusing,
            2 => Manner::Failing,
            3 => {
                self.fault(format_args!("name server {number} lags by {:?} for {lasts:?}", lasts / 4));
                server.lag(lasts / 4);
                sleep(lasts).await;
                return server.lag(Duration::ZERO);
            }
            _ => {
                let zones = server.zones();
                let Some(zone) = zones.keys().nth(self.dice.below(zones.len())) else { return };
                self.fault(format_args!("name server {number} loses {zone}"));
                self.forgotten.borrow_mut().push(zone.to_string());
                server.remove_zone(zone);
                return;
            }
        };
        self.fault(format_args!("name server {number} is {manner:?} for {lasts:?}"));
        server.behave(manner);
        sleep(lasts).await;
        server.behave(Manner::Normal);
    }
}

//! Fault injection for the simulation.
//!
//! Invariants: every fault ends by itself. No fault damages a disk more than a crash does: synced data survives.
use std::{sync::Arc, time::Duration};

use tokio::time::sleep;

use super::hosts::{Death, Hosts, peer};
use super::mutants::Mutant;
use super::net::Weather;
use super::rng::SimRng;
use crate::cluster::{Operation, OperationOutcome};

/// Size of a wall clock step, in seconds.
const CLOCK_STEP_SECS: i64 = 3600;
/// Timeout of an operator command.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Debug)]
pub(super) struct FaultInjector {
    pub(super) hosts: Arc<Hosts>,
    pub(super) rng: SimRng,
    /// Number of initial voters, which are the first hosts.
    pub(super) voters: usize,
}

/// Fault kinds and their relative weights.
const KINDS: [(Kind, usize); 15] = [
    (Kind::Kill, 3),
    (Kind::KillLeader, 2),
    (Kind::PowerCut, 3),
    (Kind::PowerCutOfMany, 2),
    (Kind::Isolation, 3),
    (Kind::OneWay, 3),
    (Kind::Split, 2),
    (Kind::Storm, 4),
    (Kind::SlowThenCut, 4),
    (Kind::SlowDisk, 2),
    (Kind::FullDisk, 2),
    (Kind::Contest, 5),
    (Kind::ClockJump, 2),
    (Kind::ClientDies, 2),
    (Kind::AllStop, 1),
];

#[derive(Debug, Clone, Copy)]
enum Kind {
    Kill,
    KillLeader,
    PowerCut,
    PowerCutOfMany,
    Isolation,
    OneWay,
    Split,
    Storm,
    SlowThenCut,
    SlowDisk,
    FullDisk,
    Contest,
    ClockJump,
    ClientDies,
    AllStop,
}

impl Kind {
    fn any(rng: &mut SimRng) -> Self {
        let mut at = rng.below(KINDS.iter().map(|(_, weight)| weight).sum());
        for (kind, weight) in KINDS {
            if at < weight {
                return kind;
            }
            at -= weight;
        }
        Self::Kill
    }
}

impl FaultInjector {
    /// Injects one random fault.
    pub(super) async fn inject(mut self) {
        let one = self.rng.below(self.voters);
        let other = (one + 1 + self.rng.below(self.voters.saturating_sub(1).max(1))) % self.voters;
        match Kind::any(&mut self.rng) {
            Kind::Kill => self.down(one, Death::Process, 50..=2500).await,
            Kind::KillLeader => {
                let leader = self.leader().await;
                let death = if self.rng.percent(50) { Death::Process } else { self.power() };
                self.down(leader, death, 50..=2500).await;
            }
            Kind::PowerCut => {
                let death = self.power();
                self.down(one, death, 10..=2500).await;
            }
            Kind::PowerCutOfMany => self.many(false).await,
            Kind::AllStop => self.many(true).await,
            Kind::Isolation => {
                let host_id = if self.rng.percent(50) { self.leader().await } else { one };
                let others: Vec<_> = (0..self.hosts.all.len()).filter(|other| *other != host_id).collect();
                let pairs = others.iter().flat_map(|&other| [(host_id, other), (other, host_id)]).collect();
                self.cut(pairs, 200..=3500).await;
            }
            Kind::OneWay => self.cut(vec![(one, other)], 200..=3500).await,
            Kind::Split => {
                let side: Vec<bool> = self.hosts.all.iter().map(|_| self.rng.percent(50)).collect();
                let apart = |from: usize, to: usize| side.get(from) != side.get(to);
                let all = 0..side.len();
                let pairs = all.clone().flat_map(|from| all.clone().map(move |to| (from, to)));
                self.cut(pairs.filter(|(from, to)| apart(*from, *to)).collect(), 200..=3500).await;
            }
            Kind::Storm => self.storm().await,
            Kind::SlowThenCut => self.slow_then_cut().await,
            Kind::SlowDisk => self.slow_disk(one).await,
            Kind::FullDisk => self.full_disk(one).await,
            Kind::Contest => self.contest(one, other).await,
            Kind::ClockJump => self.jump(one).await,
            Kind::ClientDies => {
                let clients = self.hosts.all.iter().enumerate().filter(|(_, host)| !host.has_log());
                let clients: Vec<_> = clients.map(|(host_id, _)| host_id).collect();
                let client = self.rng.pick(&clients, one);
                self.down(client, Death::Process, 50..=2000).await;
            }
        }
    }

    async fn leader(&mut self) -> usize {
        let any = self.rng.below(self.voters);
        self.hosts.leader().await.unwrap_or(any)
    }

    fn power(&mut self) -> Death {
        Death::Power(if self.rng.percent(50) { 0 } else { self.rng.below(200) })
    }

    async fn down(&mut self, host_id: usize, death: Death, time: std::ops::RangeInclusive<u64>) {
        self.hosts.end(host_id, death).await;
        sleep(self.rng.millis(time)).await;
        self.hosts.start(host_id).await;
    }

    async fn many(&mut self, all: bool) {
        let mut down = Vec::new();
        for host_id in 0..self.voters {
            if all || self.rng.percent(60) {
                let death = self.power();
                self.hosts.end(host_id, death).await;
                down.push(host_id);
            }
        }
        sleep(self.rng.millis(10..=800)).await;
        for host_id in down {
            self.hosts.start(host_id).await;
            sleep(self.rng.millis(0..=50)).await;
        }
    }

    async fn cut(&mut self, pairs: Vec<(usize, usize)>, time: std::ops::RangeInclusive<u64>) {
        let (world, time) = (&self.hosts.world, self.rng.millis(time));
        world.trace.fault(format_args!("cut {pairs:?} for {time:?}"));
        for &(from, to) in &pairs {
            world.net.cut(from, to, true);
        }
        sleep(time).await;
        for &(from, to) in &pairs {
            world.net.cut(from, to, false);
        }
        world.trace.note("-- cut mended");
    }

    fn weather(&mut self) -> Weather {
        let loss = self.rng.below(30) as u32;
        let doubled = self.rng.below(25) as u32;
        let delay = self.rng.below(150) as u64;
        Weather { loss, doubled, delay }
    }

    async fn storm(&mut self) {
        let (weather, time) = (self.weather(), self.rng.millis(500..=3000));
        self.hosts.world.trace.fault(format_args!("{weather:?} for {time:?}"));
        self.hosts.world.net.set_weather(weather);
        sleep(time).await;
        self.hosts.world.net.set_weather(Weather { delay: 2, ..Weather::default() });
    }

    /// Delays the traffic to one host, then partitions it.
    async fn slow_then_cut(&mut self) {
        let all = self.hosts.all.len();
        let leader = self.leader().await;
        let host_id = (leader + 1 + self.rng.below(all.saturating_sub(1).max(1))) % all;
        let slow = Weather { delay: self.rng.millis(100..=400).as_millis() as u64, ..Weather::default() };
        self.hosts.world.trace.fault(format_args!("answers to n{host_id} are slow: {slow:?}"));
        for from in (0..all).filter(|from| *from != host_id) {
            self.hosts.world.net.set_path(from, host_id, Some(slow));
        }
        sleep(self.rng.millis(400..=2500)).await;
        let pairs =
            (0..all).filter(|from| *from != host_id).flat_map(|other| [(other, host_id), (host_id, other)]);
        self.cut(pairs.collect(), 1000..=3000).await;
        for from in 0..all {
            self.hosts.world.net.set_path(from, host_id, None);
        }
    }

    async fn slow_disk(&mut self, host_id: usize) {
        let Some(disk) = self.hosts.all.get(host_id).and_then(|host| host.disk.clone()) else { return };
        let delay = if self.rng.percent(20) { self.rng.millis(300..=2000) } else { self.rng.millis(1..=60) };
        let time = self.rng.millis(300..=2000);
        self.hosts.world.trace.fault(format_args!("the disk of n{host_id} takes {delay:?} for {time:?}"));
        disk.set_delay(delay);
        sleep(time).await;
        disk.set_delay(Duration::ZERO);
    }

    async fn full_disk(&mut self, host_id: usize) {
        let Some(disk) = self.hosts.all.get(host_id).and_then(|host| host.disk.clone()) else { return };
        let (late, time) = (self.rng.percent(30), self.rng.millis(100..=2000));
        self.hosts
            .world
            .trace
            .fault(format_args!("the disk of n{host_id} is full for {time:?}, late {late}"));
        if late {
            disk.set_full_at_sync(true);
        } else {
            disk.set_full(true);
        }
        sleep(time).await;
        disk.set_full(false);
        disk.set_full_at_sync(false);
    }

    /// Starts competing elections on a slow network while restarting a voter that may have voted.
    async fn contest(&mut self, one: usize, other: usize) {
        let delay = self.rng.millis(10..=150).as_millis() as u64;
        let loss = self.rng.below(20) as u32;
        self.hosts.world.net.set_weather(Weather { loss, doubled: 10, delay });
        self.hosts.contest(one).await;
        sleep(self.rng.millis(0..=120)).await;
        if self.rng.percent(70) {
            self.hosts.contest(other).await;
            sleep(self.rng.millis(0..=100)).await;
        }
        let third = (0..self.voters).find(|host_id| *host_id != one && *host_id != other).unwrap_or(other);
        let victim = if self.rng.percent(70) { third } else { other };
        let death = self.power();
        self.down(victim, death, 1..=60).await;
        if self.rng.percent(50) {
            self.hosts.contest(if self.rng.percent(50) { one } else { other }).await;
        }
        sleep(self.rng.millis(100..=800)).await;
        self.hosts.world.net.set_weather(Weather { delay: 2, ..Weather::default() });
    }

    /// Steps a wall clock, which must have no effect.
    async fn jump(&mut self, host_id: usize) {
        let seconds = if self.rng.percent(70) { CLOCK_STEP_SECS } else { -CLOCK_STEP_SECS };
        let host_id = if self.rng.percent(60) { self.leader().await } else { host_id };
        let world = &self.hosts.world;
        world.trace.fault(format_args!("the wall clock of n{host_id} jumps by {seconds} s"));
        if world.mutant == Some(Mutant::WallClockExpiry)
            && let Some(node) = self.hosts.node(host_id).await
        {
            node.ledger.set_clock(seconds);
        }
    }

    /// Runs a random operator procedure.
    pub(super) async fn operate(mut self, spare: usize) {
        let at = self.rng.below(self.voters);
        match self.rng.below(5) {
            0 => {
                for _ in 0..2 {
                    let to = self.hosts.id(self.rng.below(self.voters)).await;
                    self.run_operation(at, Operation::TransferLeader { to }).await;
                    sleep(self.rng.millis(50..=1000)).await;
                }
            }
            1 => {
                if let Some(OperationOutcome::Added(node)) =
                    self.run_operation(at, Operation::Add { peer: peer(spare) }).await
                {
                    sleep(self.rng.millis(0..=500)).await;
                    self.run_operation(at, Operation::Promote { node }).await;
                }
            }
            2 => {
                let victim = (at + 1) % self.voters;
                if let Some(OperationOutcome::Added(node)) =
                    self.run_operation(at, Operation::Add { peer: peer(spare) }).await
                    && self.run_operation(at, Operation::Promote { node }).await.is_some()
                    && let Some(node) = self.hosts.id(victim).await
                    && self.run_operation(at, Operation::Remove { node }).await.is_some()
                {
                    self.hosts.retire(victim).await;
                }
            }
            3 => {
                let victim = (at + 1) % self.voters;
                let Some(dead) = self.hosts.id(victim).await else { return };
                self.hosts.end(victim, Death::Power(0)).await;
                let replaced = self.run_operation(at, Operation::Replace { dead, peer: peer(spare) }).await;
                match replaced {
                    Some(_) => self.hosts.retire(victim).await,
                    None => self.hosts.start(victim).await,
                }
            }
            _ => {
                if let Some(OperationOutcome::Backup(backup)) =
                    self.run_operation(at, Operation::Backup).await
                {
                    sleep(self.rng.millis(0..=1000)).await;
                    self.run_operation(at, Operation::Restore { backup, floor: None }).await;
                }
            }
        }
    }

    async fn run_operation(&self, at: usize, operation: Operation) -> Option<OperationOutcome> {
        let done = tokio::time::timeout(OPERATION_TIMEOUT, self.hosts.operate(at, operation)).await;
        done.ok()?.ok()
    }
}

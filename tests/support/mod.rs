//! Helpers shared by the integration tests.
#![allow(
    dead_code,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "tests may panic, and each test binary uses only some helpers"
)]

pub(crate) mod activity;
pub(crate) mod alias;
pub(crate) mod bind;
pub(crate) mod central;
pub(crate) mod changes;
pub(crate) mod client;
pub(crate) mod collector;
pub(crate) mod dependents;
pub(crate) mod designate;
pub(crate) mod dns;
pub(crate) mod dnssec;
pub(crate) mod doctor;
pub(crate) mod events;
pub(crate) mod filled;
pub(crate) mod haproxy;
pub(crate) mod history_model;
pub(crate) mod hosts;
pub(crate) mod http;
pub(crate) mod idle;
pub(crate) mod journal;
pub(crate) mod keystone;
pub(crate) mod mariadb;
pub(crate) mod metrics;
pub(crate) mod migrations;
pub(crate) mod nameserver;
pub(crate) mod netns;
pub(crate) mod neutron;
pub(crate) mod oidc;
pub(crate) mod oslo;
pub(crate) mod part;
pub(crate) mod ports;
pub(crate) mod postgres;
pub(crate) mod powerdns;
pub(crate) mod producers;
pub(crate) mod proxy;
pub(crate) mod rabbitmq;
pub(crate) mod region;
pub(crate) mod releases;
pub(crate) mod reply;
pub(crate) mod server;
pub(crate) mod signals;
pub(crate) mod tokens;
pub(crate) mod unbound;
pub(crate) mod update;
pub(crate) mod version_1;
pub(crate) mod wait;
pub(crate) mod works;
pub(crate) mod zones;

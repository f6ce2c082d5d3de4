//! `examples/cluster.rs` over RabbitMQ.

use ordain::testing::{Failure, Wire};

use crate::support::rabbitmq::Rabbit;

#[allow(dead_code, reason = "the test takes the place of `main`")]
#[path = "../../../examples/cluster.rs"]
mod example;

#[test]
fn cluster_survives_two_failures_over_a_broker() -> Result<(), Failure> {
    let wire: Wire = Rabbit::shared().url().parse()?;
    wire.run(example::survive_two_failures(&wire))
}

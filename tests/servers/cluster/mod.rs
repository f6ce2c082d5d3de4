//! Tests of deployments with several `ordain` processes. All need PostgreSQL, and all but `producers` and `slow::upgrade` need
//! RabbitMQ. `convergence` also needs BIND 9, and `haproxy` needs HAProxy.

mod agreement;
mod convergence;
mod hangs;
mod haproxy;
mod large_files;
mod lists;
mod mistakes;
mod observed;
mod producers;
mod slow;
mod split;
mod update_limits;

//! The health check names a broker URL whose scheme does not fit its port.

use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::rabbitmq::{Rabbit, certificates};

#[test]
fn scheme_that_does_not_fit_the_port_is_named() {
    let (folder, tls_port) = (tempfile::tempdir().unwrap(), free_port());
    let broker = Rabbit::start_in(|folder| certificates(&folder.join("tls"), tls_port));
    for (scheme, at, advice) in
        [("amqps", broker.address(), "use amqp://"), ("amqp", tls_port, "use amqps://")]
    {
        let settings = format!(
            "transport.kind = 'amqp'\ntransport.amqp.urls = ['{scheme}://guest:guest@{at}/%2f']\n\
             transport.amqp.ca_file = '{}'\n",
            broker.folder().join("tls/ca.pem").display()
        );
        let mut part = Part::start(folder.path(), scheme, "worker", &settings);
        part.until_health(|report| {
            report.lines().any(|line| line.starts_with(&format!("broker: {at}: ")) && line.contains(advice))
        });
    }
}

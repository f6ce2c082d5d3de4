//! The recipe for nsupdate. `updates.rs` tests the protocol with it.

use super::setup::Setup;
use crate::support::dnssec::ORIGIN;

#[test]
fn recipe_replaces_the_address() {
    let setup = Setup::start("nsupdate", &[ORIGIN], "");
    for address in ["192.0.2.7", "192.0.2.8"] {
        setup.run(&setup.recipe("nsupdate").replace("192.0.2.7", address));
        setup.assert_serves(ORIGIN, &[format!("office.example.org. 60 A {address}")]);
    }
}

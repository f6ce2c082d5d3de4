//! lego gets a certificate from Pebble, with a token that can write only its challenge.

use super::super::lego::get_certificate;
use super::super::setup::Setup;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::replace;

#[test]
fn gets_a_wildcard_certificate_with_a_limited_token_and_cleans_up() {
    let (setup, api) = Setup::with_token("acme", &[ORIGIN], "");
    api.patch_rrsets(ORIGIN, &[replace("www.example.org.", "TXT", &["\"x\""])]).is(403);
    get_certificate(&setup);
    setup.assert_publishes(ORIGIN, &[""; 0]);
}

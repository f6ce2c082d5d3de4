//! `ordain record` and `ordain zone apply` with aliases.

use std::process::Command;

use ordain::testing::{Failure, RecordType, Spec, World};

#[tokio::test]
async fn alias_replaces_addresses_and_back() -> Result<(), Failure> {
    let settings = "producer.recovery.interval = \"100ms\"";
    let world = World::start(Spec::all_in_one().with_toml(settings)?.with_aliases().real_time()).await?;
    world.resolver().set("app.example.net.", 60, &["192.0.2.1"])?;
    let ordain = |words: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ordain"));
        let output = command.args(words.split(' ')).arg("--url").arg(world.api_url()).output().unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let succeeds = |words: &str| {
        let (is_success, text) = ordain(words);
        assert!(is_success, "{words}: {text}");
        text
    };
    let serves = async |address: &str| {
        world
            .until(address, async || Ok(world.resolve("example.org.", RecordType::A).await? == [address]))
            .await
    };
    world.api().create_zone("example.org.").await?;
    succeeds("record set example.org @ A 198.51.100.1");
    let (is_success, text) = ordain("record set example.org @ ALIAS app.example.net.");
    assert!(!is_success && text.contains("provides the A and AAAA"), "{text}");
    succeeds("record set example.org @ ALIAS typo.example.net. --replace --wait");
    let note = "example.org. ALIAS is failing: The target has no addresses";
    world.until(note, async || Ok(succeeds("record list example.org").contains(note))).await?;
    serves("198.51.100.1").await?;
    succeeds("record set example.org @ ALIAS app.example.net. --replace");
    serves("192.0.2.1").await?;

    // The zone's own export changes nothing.
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, succeeds("zone export example.org"))?;
    succeeds(&format!("zone apply {} --exit-code", file.path().display()));

    // --wait covers the lookup.
    succeeds("record set example.org www CNAME app.example.net");
    for name in ["www", "new"] {
        succeeds(&format!("record set example.org {name} ALIAS app.example.net --replace --wait"));
        assert_eq!(world.resolve(&format!("{name}.example.org."), RecordType::A).await?, ["192.0.2.1"]);
    }
    let (is_success, text) = ordain("record set example.org pay ALIAS typo.example.net --wait");
    assert!(
        !is_success && text.contains("accepted, but the ALIAS at pay.example.org. has no addresses"),
        "{text}"
    );

    succeeds("record set example.org @ A 198.51.100.2 --replace");
    serves("198.51.100.2").await
}

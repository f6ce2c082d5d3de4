//! The warnings and errors of import tasks, file encodings, and uploads in several parts.

use ordain::testing::Wire;
use ordain_store::Mode;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::zones::{IMPORTS, finished};
use crate::support::{Rig, on_every_wire};

on_every_wire!(task_lists_errors_and_warnings, encodings_and_large_files_are_imported);

const APEX: &str =
    "@ 300 SOA ns1.example.net. dns 5 7000 800 90000 120\n NS ns1.example.net.\n NS ns2.example.net.\n";

async fn import(rig: &Rig, name: &str, file: &[u8]) -> Value {
    let got = rig.member().upload("POST", &format!("{IMPORTS}?name={name}"), "text/dns", file).await.is(202);
    finished(&rig.world, &rig.member(), &format!("{IMPORTS}/{}", got.id())).await.unwrap()
}

fn task_lists_errors_and_warnings(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let file = format!("{APEX}elsewhere.example. A 192.0.2.1\n");
        let failed =
            import(&rig, "a.example", (file.clone() + &"bad AAAA 1.2.3.4\n".repeat(130)).as_bytes()).await;
        let first = failed["errors"][0]["message"].as_str().unwrap();
        assert!(first.starts_with("'1.2.3.4' is not valid AAAA data"), "{first}");
        assert_eq!(failed["message"], format!("line 5: {first} (and 129 more errors)"));
        assert_eq!((&failed["errors"][99]["line"], &failed["errors"][100]), (&json!(104), &Value::Null));
        assert_eq!((&failed["total_errors"], &failed["total_warnings"]), (&json!(130), &json!(1)));

        let done = import(&rig, "a.example", file.as_bytes()).await;
        let warning = "elsewhere.example. is outside the zone a.example.; its A record was not imported";
        assert_eq!(
            (&done["warnings"], &done["errors"]),
            (&json!([{"line": 4, "message": warning}]), &json!([]))
        );
        assert_eq!(done["message"], format!("line 4: {warning}; a.example. imported"));
        assert_eq!(
            rig.member().get(&format!("{IMPORTS}?status=COMPLETE")).await.body["imports"],
            json!([done])
        );

        // A refusal of the zone is reported together with the errors in its file.
        let again = import(&rig, "a.example", format!("{APEX}bad A x\n").as_bytes()).await;
        assert_eq!(again["errors"][1], json!({"line": null, "message": "Duplicate zone."}));
        rig.member()
            .upload("POST", &format!("{IMPORTS}?name=a..b"), "text/dns", b"")
            .await
            .refused(400, "bad_request");
    });
}

fn encodings_and_large_files_are_imported(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let text = format!("{APEX}t TXT \"é\" ; café\r\n");
        let padded = format!("{}{text}", format!("; {}\n", "é".repeat(499)).repeat(2500));
        for (name, file, expected) in [
            (
                "utf16.example.",
                format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
                "\\195\\169",
            ),
            ("marked.example.", format!("\u{feff}{text}").into_bytes(), "\\195\\169"),
            ("latin1.example.", text.chars().map(|c| u8::try_from(c).unwrap()).collect(), "\\233"),
            ("large.example.", padded.into_bytes(), "\\195\\169"),
        ] {
            let done = import(&rig, name, &file).await;
            assert_eq!(done["message"], format!("{name} imported"));
            let sets = rig.member().get(&format!("/v2/recordsets?name=t.{name}")).await;
            assert_eq!(sets.body["recordsets"][0]["records"], json!([format!("\"{expected}\"")]));
        }
        let unmarked: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let reply = rig.member().upload("POST", IMPORTS, "text/dns", &unmarked).await;
        assert!(reply.body["message"].as_str().unwrap().contains("UTF-16 without a byte order mark"));
        reply.refused(400, "bad_request");
        let binary = [vec![b';'; 2 << 20], vec![0]].concat();
        rig.member().upload("POST", IMPORTS, "text/dns", &binary).await.refused(400, "bad_request");
        let mut tx = rig.store.begin(Mode::Read).await.unwrap();
        assert!(tx.query("SELECT part FROM import_parts".into(), Vec::new()).await.unwrap().is_empty());
    });
}

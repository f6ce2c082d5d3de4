//! Tables whose columns are not recognized, and the roles that a user gives them.

use super::*;

fn roles(words: &str) -> Vec<Role> {
    words.split(',').map(|word| word.parse().unwrap()).collect()
}

fn offered(lines: &str) -> Option<Table> {
    understand(Input::from(&text(lines)), &Name::parse(APEX).unwrap(), |_, _| false).table
}

/// The records and the warnings of a text with these roles, or its first error.
fn read_with(lines: &str, words: &str) -> Result<(String, Vec<String>), String> {
    let text = text(lines);
    let columns = roles(words);
    let mut warnings = Findings::default();
    let snippet = read_in(APEX, Input { columns: &columns, ..Input::from(&text) }, &mut warnings);
    let records = in_order(snippet.map_err(|errors| errors[0].to_string())?);
    let warnings = warnings.listed().iter().map(Finding::to_string).collect();
    Ok((Vec::from_iter(records.iter().map(printed)).join(" | "), warnings))
}

/// A text, its error, the roles that are suggested, those that the user gives, and the records.
#[rustfmt::skip]
const UNRECOGNIZED: &[(&str, &str, &str, &str, &str)] = &[
    ("Name, Host, Alias→Value, Destination | www→192.0.2.4 | @→proof=1", "line 1: this header row was not recognized", "?,?", "name,value", r#"www A 192.0.2.4 | @ TXT "proof=1""#),
    ("Name/Host/Alias Time to Live (TTL) Record Type Priority Value/Answer/Destination | Blank or @ 3600 MX 1 a.post.example | Blank or @ 3600 MX 5 b.post.example", "the header row in line 1 was not recognized", "?,?,?,?,type,?,?", "ignore,ignore,name,ttl,type,priority,value", "@ 3600 MX 1 a.post.example. | @ 3600 MX 5 b.post.example."),
    ("MX server address Priority | A.POST.EXAMPLE 1", "line 1: this header row was not recognized", "?,?", "value,priority", "@ MX 1 A.POST.EXAMPLE."),
    ("Type: A  Name: www  Value: 192.0.2.4", "the columns were not recognized", "?,type,?,?,?,?", "ignore,type,ignore,name,ignore,value", "www A 192.0.2.4"),
    ("Point these at us: | www -> 192.0.2.4 | @ -> 2001:db8::4", "the columns were not recognized", "?,?,?", "name,ignore,value", "www A 192.0.2.4 | @ AAAA 2001:db8::4"),
    ("Type→Host→Name→Value→Status | A→shop→Our shop→192.0.2.4→Pending", "the header row in line 1", "type,?,?,value,ignore", "type,name,ignore,value,ignore", "shop A 192.0.2.4"),
    ("Type→Name→Before→After | A→@→192.0.2.4→192.0.2.5", "the header row in line 1", "type,name,?,?", "type,name,ignore,value", "@ A 192.0.2.5"),
    ("Type→Name→Value→New value | TXT→@→one→two", "the column 'New value' was not recognized", "type,name,value,?", "type,name,ignore,value", r#"@ TXT "two""#),
    ("Type,Name,Rank,Share,Socket,Target,, | SRV,_sip._tls,100,1,443,talk.example,,", "the column 'Rank' was not recognized", "type,name,?,?,?,value", "type,name,priority,weight,port,value", "_sip._tls SRV 100 1 443 talk.example."),
    ("Row;Type;Name;Bit;Tag;Value | 1;CAA;@;1;issue;ca.example", "the column 'Row' was not recognized", "?,type,name,?,?,value", "ignore,type,name,flags,tag,value", r#"@ CAA 1 issue "ca.example""#),
    ("CNAME records | ¦ Mistä ¦ Minne ¦ | ¦---¦---¦ | ¦ www ¦ shop ¦ | ¦ Mistä ¦ Minne ¦ | ¦ ftp ¦ site.example ¦ | Changes take an hour.", "header row", "?,?", "name,value", "www CNAME shop.example.org. | ftp CNAME site.example."),
    ("arvo;tyyppi;host | 192.0.2.4;A; | ; a comment | 192.0.2.5;A;www", "line 1: this header row was not recognized", "?,type,name", "value,type,name", "@ A 192.0.2.4 | www A 192.0.2.5"),
    ("$TTL 300 | Prefix→Priority→Server | send→10→post.example", "the header row in line 2", "?,priority,value", "name,priority,value", "send 300 MX 10 post.example."),
    ("@→TXT→4711→3600", "the columns were not recognized", "?,type,?,?", "name,type,value,ttl", r#"@ 3600 TXT "4711""#),
];

#[test]
fn unrecognized_columns_are_offered_and_read_as_named() {
    for (lines, error, suggested, given, expected) in UNRECOGNIZED {
        let errors = records(lines).expect_err(lines);
        assert!(errors.iter().any(|one| one.to_string().contains(error)), "{lines}: {errors:?}");
        let table = offered(lines).expect(lines);
        let words = table.roles.iter().map(|role| role.map_or_else(|| "?".into(), |role| role.to_string()));
        assert_eq!(Vec::from_iter(words).join(","), *suggested, "{lines}");
        assert_eq!(read_with(lines, given), Ok(((*expected).to_owned(), Vec::new())), "{lines}");
    }
}

#[test]
fn offer_has_one_cell_for_each_column() {
    let cells = |cells: [&str; 3]| Vec::from(cells.map(str::to_owned));
    assert_eq!(
        offered("Our servers | Left→Middle→Right | www→192.0.2.4 |  | →192.0.2.5→60"),
        Some(Table {
            titles: cells(["Left", "Middle", "Right"]),
            roles: vec![None; 3],
            rows: vec![(3, cells(["www", "192.0.2.4", ""])), (5, cells(["", "192.0.2.5", "60"]))],
        })
    );
    let wide = offered(&"a.example→".repeat(5000)).unwrap();
    assert_eq!(wide.titles.len(), cells::MAX_COLUMNS);
}

#[test]
fn columns_are_not_offered_for_other_errors() {
    for lines in [
        "www A 192.0.2.400",
        "www→IN→A→192.0.2.400",
        "Type→Name→Value | A→www→192.0.2.400",
        "Point www to 192.0.2.4 | Type→Name→Value | A→@→192.0.2.4",
        "Type: MX | Host: @ | Value: 10 a.post.example | Backup: 20 b.post.example",
    ] {
        assert!(records(lines).is_err() && offered(lines).is_none(), "{lines}");
    }
}

#[test]
fn named_columns_have_the_budget_of_any_snippet() {
    let rows = |count: usize| "a 192.0.2.4 | ".repeat(count);
    assert!(read_with(&rows(MAX_RECORDS), "name,value").is_ok());
    assert_eq!(read_with(&rows(10 * MAX_RECORDS), "name,value"), Err(too_large()[0].to_string()));
}

#[test]
fn corrected_rows_need_no_roles() {
    let fields =
        Fields { name: "www".into(), kind: "A".into(), ttl: String::new(), value: "192.0.2.4".into() };
    let corrections = [Correction { line: 1, fields: Some(fields) }];
    let input = Input { corrections: &corrections, ..Input::from("www -> 192.0.2.4") };
    let records = in_order(read_in(APEX, input, &mut Findings::default()).unwrap());
    assert_eq!(Vec::from_iter(records.iter().map(printed)), ["www A 192.0.2.4"]);
}

#[test]
fn named_columns_hide_no_doubt() {
    let too_many = format!("value{}", ",ignore".repeat(cells::MAX_COLUMNS));
    for (lines, given, cause) in [
        ("www→192.0.2.4", "name,ignore", "no column is named as the value"),
        ("www→a→192.0.2.4", "name,name,value", "columns 1 and 2 are both named as the name"),
        ("www→192.0.2.4", &too_many, "at most 40"),
        ("www→192.0.2.4→300", "name,value", "line 1: the row has 3 cells, but 2 columns are named"),
        ("@ TXT v=spf1 mx -all", "name,type,value", "quote a value with spaces"),
        ("www→192.0.2.4 | ftp A 192.0.2.5", "name,value", "line 2: the line is no row"),
        ("www→192.0.2.4 | ftp→\"open", "name,value", "line 2: the line is no row"),
        ("www→site.example", "name,value", "no type is given"),
        ("leer→192.0.2.4", "name,value", "a word for an empty name"),
        ("www→192.0.2.4", "ignore,value", "no name is given"),
        ("Delete→www→192.0.2.4", "ignore,name,value", "'Delete' marks the row"),
        ("Remove these records | www A 192.0.2.4", "name,type,value", "'Remove these records' marks the row"),
        ("Remove these, please | www,192.0.2.4", "name,value", "marks the row"),
        (
            "TXT records | a→b=1 | Value→Name | c=1→d",
            "name,value",
            "line 3: this is the header row of another",
        ),
    ] {
        let error = read_with(lines, given).expect_err(lines);
        assert!(error.contains(cause), "{lines}: {error}");
    }
    let (_, warnings) = read_with("www→shop | @→192.0.2.4", "name,value").unwrap();
    assert_eq!(warnings, ["line 1: 'www shop' is read as the header row"]);
}

#[test]
fn roles_are_written_alike_in_options_and_in_json() {
    for role in roles(&Role::list()) {
        assert_eq!(serde_json::to_value(role).unwrap(), role.to_string());
    }
    assert!("host".parse::<Role>().unwrap_err().contains("name, type, value, ttl"));
}

"""Self-test of api_list.py on a tiny crate. Run by scripts/check-api, which sets RUSTDOC and RUSTDOCFLAGS."""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import api_diff_test
import api_list
from api_diff import Api
from api_diff_test import document

# Old source, new source, and the report of the differences. Each case is a module of its own, called M in the report.
# In a source, # is the number of the case, which keeps the names of types unique.
CASES: list[tuple[str, str, str]] = [
    ("pub fn f(a: u8) {}", "pub fn f(b: u8) {}", ""),
    ("pub fn f<T: Send + Clone>(_: T) {}", "pub fn f<T: Clone + Send>(_: T) {}", ""),
    ("pub struct S#(u8);", "pub struct S#(u16, u8); impl S# { fn m() {} }", ""),
    (
        "mod a { pub struct S#; } pub use a::S#; pub fn f(_: a::S#) {}",
        "mod b { pub mod c { pub struct S#; } } pub use b::c::S#; pub fn f(_: S#) {}",
        "",
    ),
    ("", "pub const C: [u8; 2] = [0; 2];", "added M::C (constant): [u8; 2]"),
    ("pub mod a {}", "", "removed M::a (module)"),
    ("pub fn f() {}", "pub fn f() {} #[doc(hidden)] pub use f as g;", "added M::g (function): = M::f"),
    ("pub fn f(_: &str) {}", "pub fn f(_: &mut [u8]) {}", "changed M::f (function) was fn(&str) now fn(&mut [u8])"),
    (
        "pub fn f() -> Option<std::fmt::Error> { None }",
        "pub async fn f() -> std::io::Result<(u8,)> { loop {} }",
        "changed M::f (function) was fn() -> Option<std::fmt::Error> now async fn() -> std::io::Result<(u8,)>",
    ),
    (
        "pub fn f<T: ?Sized>(_: &T) {}",
        "pub fn f<T: Iterator>(_: T) where T::Item: Send {}",
        "changed M::f (function) was fn<T: ?Sized>(&T) now fn<T: Iterator>(T) where T::Item: Send",
    ),
    (
        "pub type A# = Box<dyn Fn(u8) -> u8 + Send>;",
        "pub type A# = for<'a> fn(&'a u8);",
        "changed M::A# (type_alias) was = Box<dyn Fn(u8) -> u8 + Send> now = for<'a> fn(&'a u8)",
    ),
    (
        "pub fn f() -> impl Iterator<Item = u8> + Send { [].into_iter() }",
        "pub fn f() -> impl Iterator<Item = u8> { [].into_iter() }",
        "changed M::f (function) was fn() -> impl Iterator<Item = u8> + Send now fn() -> impl Iterator<Item = u8>",
    ),
    (
        "pub mod a { pub struct D#; } pub mod b { pub struct D#; } pub fn f(_: a::D#) {}",
        "pub mod a { pub struct D#; } pub mod b { pub struct D#; } pub fn f(_: b::D#) {}",
        "changed M::f (function) was fn(M::a::D#) now fn(M::b::D#)",
    ),
    ("pub struct S#(pub u8);", "pub struct S#(pub i8);", "changed M::S#::0 (struct_field) was u8 now i8"),
    (
        "pub enum E# { A { a: u8 } }",
        "pub enum E# { A { a: i8 } }",
        "changed M::E#::A (variant) was {a: u8} now {a: i8}",
    ),
    (
        "pub struct S#; impl S# { pub fn m(&self) {} }",
        "pub struct S#; impl S# { pub fn m(self: Box<Self>) {} }",
        "changed M::S#::m (function) was fn(&self) now fn(self: Box<Self>)",
    ),
    (
        "pub struct S#<T>(T); impl<T> S#<T> { pub fn m() {} }",
        "pub struct S#<T>(T); impl<T: Eq> S#<T> { pub fn m() {} }",
        "changed M::S#::m (function) was fn() [in impl<T> S#<T>] now fn() [in impl<T: Eq> S#<T>]",
    ),
    (
        "pub trait T# { fn m(&self) {} }",
        "pub trait T# { fn m(&self); }",
        "changed M::T#::m (function) was fn(&self) [provided] now fn(&self)",
    ),
    (
        "mod a { pub struct S# { pub a: u8 } } pub fn f(_: a::S#) {}",
        "mod a { pub struct S# { pub a: i8 } } pub fn f(_: a::S#) {}",
        "changed tiny::~S#::a (struct_field) was u8 now i8",
    ),
    ("#[derive(Clone, Copy)] pub struct S#;", "#[derive(Clone)] pub struct S#;", "removed impl Copy for M::S#"),
    ("pub struct S#(u8);", "pub struct S#(std::marker::PhantomPinned);", "removed impl Unpin for M::S#"),
    (
        "pub struct S#; impl From<u8> for S# { fn from(_: u8) -> Self { S# } }",
        "pub struct S#;",
        "removed M::S# (impl): impl From<u8> for S#",
    ),
    (
        "pub struct S#; impl From<S#> for u8 { fn from(_: S#) -> u8 { 0 } }",
        "pub struct S#;",
        "removed tiny (impl): impl From<S#> for u8",
    ),
    ("pub trait T# {} impl<A: Eq> T# for A {}", "pub trait T# {}", "removed M::T# (impl): impl<A: Eq> T# for A"),
    (
        "pub trait T# { type A; } impl T# for u8 { type A = u8; }",
        "pub trait T# { type A; } impl T# for u8 { type A = i8; }",
        "changed M::T# (impl) was impl T# for u8 { A = u8 } now impl T# for u8 { A = i8 }",
    ),
]


def numbered(text: str, number: int) -> str:
    return re.sub(r"#(?!\[)", f"{number:02}", text).replace("M::", f"tiny::case{number:02}::")


def differences(folder: Path, olds: list[str], news: list[str]) -> list[str]:
    old = api_list.Listing(Api(document(folder / "old", olds))).lines()
    new = api_list.Listing(Api(document(folder / "new", news))).lines()
    return [" ".join(f"{verb} {what}".split()) for verb, what in api_list.differences(old, new)]


def check_reports(folder: Path) -> Iterator[str]:
    olds, news, reports = ([numbered(case[part], n) for n, case in enumerate(CASES)] for part in range(3))
    found = set(differences(folder, olds, news))
    yield from (f"not reported: {report}" for report in reports if report and report not in found)
    yield from (f"not expected: {report}" for report in found - set(reports))


def check_breaking_changes(folder: Path) -> Iterator[str]:
    """Whatever the comparison with a release refuses also changes the list."""
    cases = [case for case in api_diff_test.CASES if case[2]]
    found = differences(folder, [case[0] for case in cases], [case[1] for case in cases])
    for n, (before, after, _) in enumerate(cases):
        item = "tiny::m " if "macro_export" in before else f"tiny::case{n:02}::"
        if not any(item in report for report in found):
            yield f"not reported: `{before}` to `{after}`"


def check_command(folder: Path) -> Iterator[str]:
    """Uses the two builds that check_reports has left in the folder."""
    for side, bless, status, texts in (
        ("old", "1", 0, ["as listed"]),
        ("new", "", 1, ["\n    was fn(&str)\n", api_list.BROKEN, api_list.ADDED, "ORDAIN_BLESS=1"]),
        ("old", "", 0, ["as listed"]),
    ):
        command = [sys.executable, "-B", api_list.__file__, folder / side, folder / "list"]
        environment = os.environ | {"ORDAIN_BLESS": bless}
        result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if result.returncode != status or not all(text in result.stdout for text in texts):
            yield f"expected exit code {status} and {texts}, got {result}"


def main() -> int:
    with tempfile.TemporaryDirectory() as scratch:
        first, second = Path(scratch, "reports"), Path(scratch, "breaking")
        failures = [*check_reports(first), *check_command(first), *check_breaking_changes(second)]
    for failure in failures:
        print(f"api_list self-test: {failure}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

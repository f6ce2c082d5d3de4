"""Self-test of api_diff.py on a tiny crate. Run by scripts/check-api, which sets RUSTDOC and RUSTDOCFLAGS."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from api_diff import breaks

# Old source, new source, and a fact that must be reported (None: the change is compatible).
# Each case is a module of its own, called M in the fact.
CASES: list[tuple[str, str, str | None]] = [
    (
        "pub mod a { pub struct S; impl S { pub fn m(self) {} } } pub fn f(_: a::S) {}",
        """mod b { pub struct T; impl T { pub fn m(self) {} } } pub use b::T; pub fn f(_: T) {}
        #[doc(hidden)] pub mod a { pub use super::T as S; }""",
        None,
    ),
    ("pub mod a { pub fn f() {} }", "pub mod b { pub fn f() {} } #[doc(hidden)] pub use self::b as a;", None),
    ("pub fn f() {}", "mod b { pub fn f() {} } pub use b::*;", None),
    ("pub fn f<'a, T: Clone>(x: &'a T) {}", "pub const fn f<'b, U: Clone>(y: &'b U) {}", None),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }", None),
    ("pub struct S { pub a: u8, b: u8 }", "pub struct S { pub a: u8, pub c: u8, d: u8 }", None),
    ("pub trait T { fn a(); }", "pub trait T { fn a() {} fn b() {} }", None),
    ("pub fn f() {}", "", "path M::f (function)"),
    ("#[doc(hidden)] pub fn f() {}", "pub(crate) fn f() {}", "path M::f (function)"),
    ("pub mod a { pub struct S; } pub use a::*;", "pub mod a { pub struct S; }", "path M::S (struct)"),
    ("pub struct A; pub use A as Bb;", "pub struct A; pub struct Bb;", "path M::Bb (struct)"),
    ("pub fn f(_: u8) {}", "pub fn f(_: u16) {}", "function M::f"),
    ("pub fn f(_: &u8) {}", "pub fn f(_: &mut u8) {}", "function M::f"),
    ("pub fn f() {}", "pub async fn f() {}", "function M::f"),
    ("pub fn f(_: impl Clone) {}", "pub fn f(_: impl Copy) {}", "function M::f"),
    ("pub fn f<T>(_: T) {}", "pub fn f<T>(_: T) where T: Send {}", "function M::f"),
    (
        "pub struct A; pub struct B; pub fn f() -> Vec<A> { loop {} }",
        "pub struct A; pub struct B; pub fn f() -> Vec<B> { loop {} }",
        "function M::f",
    ),
    ("pub const fn f() {}", "pub fn f() {}", "const function M::f"),
    ("pub const C: u8 = 1;", "pub const C: u16 = 1;", "constant M::C"),
    ("pub type A = u8;", "pub type A = u16;", "type_alias M::A"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: i8 }", "field M::S.a"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }", "literal of M::S"),
    ("pub enum E { A }", "pub enum E { A, B }", "exhaustive match on M::E"),
    ("pub enum E { A(u8) }", "pub enum E { A(u8, u8) }", "literal of M::E::A"),
    ("#[non_exhaustive] pub enum E { A, B }", "#[non_exhaustive] pub enum E { A }", "variant M::E::B"),
    ("pub trait T {}", "pub trait T { fn a(&self); }", "required item M::T::a"),
    ("pub trait T {}", "pub trait T: Send {}", "trait M::T"),
    ("pub trait T {}", "pub trait T { fn a() {} }", "dyn M::T"),
    ("pub struct S; impl S { pub fn m(&self) {} }", "pub struct S; impl S { fn m(&self) {} }", "function M::S::m"),
    ("#[derive(Clone)] pub struct S;", "pub struct S;", "impl core::clone::Clone for M::S"),
    ("pub struct S(u8);", "pub struct S(std::rc::Rc<u8>);", "impl core::marker::Send for M::S"),
    (
        "#[macro_export] macro_rules! m { ($a:expr) => {}; () => {}; }",
        "#[macro_export] macro_rules! m { ($b:expr) => {}; }",
        "macro tiny::m rule ()",
    ),
]


def document(folder: Path, modules: list[str]) -> Path:
    source = "\n".join(f"pub mod case{n:02} {{ {module} }}" for n, module in enumerate(modules))
    flags = [*os.environ["RUSTDOCFLAGS"].split(), "--edition=2024", "--crate-type=lib", "--crate-name=tiny"]
    subprocess.run([os.environ["RUSTDOC"], *flags, "-o", str(folder), "-"], input=source, text=True, check=True)
    return folder


def main() -> int:
    with tempfile.TemporaryDirectory() as scratch:
        old, new = (document(Path(scratch, str(side)), [str(case[side]) for case in CASES]) for side in (0, 1))
        found, _ = breaks(old, new)
    failures = 0
    for n, (before, after, expected) in enumerate(CASES):
        module = f"tiny::case{n:02}"
        reported = [fact for fact in found if module in fact]
        if expected.replace("M::", f"{module}::") not in found if expected else reported:
            print(f"api_diff self-test: `{before}` to `{after}`: expected {expected}, got {reported}")
            failures += 1
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

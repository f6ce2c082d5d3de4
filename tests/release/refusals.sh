# shellcheck shell=bash
# The part of tests/release/files.sh that checks what scripts/release refuses. It uses a small repository, and builds nothing.
# shellcheck disable=SC2154 # tests/release/files.sh sets $work.

in_repository() { git -C "$work/repository" -c user.name=Test -c user.email=test@example.org "$@"; }

commit_changelog() { # HEADING
    printf '# Changelog\n\n## %s\n\n## 1.2.2\n' "$1" >"$work/repository/CHANGELOG.md"
    in_repository add --all
    in_repository commit --quiet --no-gpg-sign --message "$1"
}

# Makes a program that prints this version and needs a symbol of this version of glibc, and FILE.whl with it.
make_program() { # FILE VERSION GLIBC
    echo "GLIBC_$3 { symbol; };" >"$1.map"
    cc -shared -fPIC -x c -o "$1.so" "-Wl,--version-script=$1.map" - <<<'int symbol(void) { return 0; }'
    # Without the C library's start-up code, which needs this machine's glibc.
    cc -nostartfiles -o "$1" -x c - -x none "$1.so" <<<"int puts(const char *), symbol(void); void exit(int);
        __attribute__((force_align_arg_pointer)) void _start(void) { puts(\"ordain $2\"); exit(symbol()); }"
    install -D "$1" "$work/ordain.data/scripts/ordain"
    python3 -m zipfile --create "$1.whl" "$work/ordain.data"
}

# The base image does not exist, so a run that passes every check ends there.
stops_with() { # MESSAGE OPTION…
    ! "$work/repository/scripts/release" --wheel "$work/good.whl" --base-image "oci-archive:$work/none" "${@:2}" \
        &>"$work/refusal" || fail "scripts/release ${*:2} succeeded"
    grep -qF -- "$1" "$work/refusal" || fail "scripts/release ${*:2} should say '$1', but said: $(<"$work/refusal")"
}

check_refusals() {
    local repository=$work/repository accepted='The base image'
    local -x CARGO_TARGET_DIR=$work/target
    mkdir "$repository"
    cp --parents scripts/release scripts/lib/buildah.sh "$repository"
    printf '[workspace.package]\nversion = "1.2.3"\n\n[dependencies.other]\nversion = "4"\n' >"$repository/Cargo.toml"
    make_program "$work/good" 1.2.3 2.28
    make_program "$work/old" 1.2.2 2.28
    make_program "$work/new-glibc" 1.2.3 2.29
    make_program "$work/broken" 1.2.3 2.28
    rm "$work/broken.so"
    in_repository init --quiet
    commit_changelog '1.2.3 (unreleased)'

    stops_with "$accepted"
    stops_with 'FOLDER may hold' --tag
    stops_with 'FOLDER may hold' --tag v1.2.3 --trial
    stops_with 'FOLDER may hold' one two
    stops_with 'FOLDER may hold' --binary "$work/good"
    stops_with "is 'ordain 1.2.2', but Cargo.toml has version 1.2.3" --wheel "$work/old.whl"
    stops_with 'needs glibc 2.29' --wheel "$work/new-glibc.whl"
    stops_with 'does not run' --wheel "$work/broken.whl"

    stops_with 'The tag must be v1.2.3' --tag v1.2.4
    stops_with 'does not name the commit' --tag v1.2.3
    in_repository tag --no-sign --message release v1.2.3
    stops_with "must have the heading '## 1.2.3'" --tag v1.2.3
    commit_changelog 1.2.3
    stops_with 'does not name the commit' --tag v1.2.3
    in_repository tag --no-sign --message release --force v1.2.3 >/dev/null
    stops_with "$accepted" --tag v1.2.3

    touch "$repository/notes.md"
    stops_with '?? notes.md'
    stops_with "$accepted" --trial
    rm "$repository/notes.md"

    touch "$work/target/release-1.2.3/ordain_1.2.2_amd64.deb"
    stops_with 'has other files'
    [ -e "$work/target/release-1.2.3/ordain_1.2.2_amd64.deb" ] || fail "scripts/release removed another file"
}

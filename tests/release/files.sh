#!/usr/bin/env bash
# Checks the files of scripts/release: each but the manual installs outside the checkout and serves a zone. Needs root.
#
#   tests/release/files.sh FOLDER   checks the files in that folder
#   tests/release/files.sh BINARY   checks what scripts/release refuses, makes the files from that binary, and checks them
#
# No registry is used: debootstrap makes the base image, from the machine's apt source for Debian.
#
# The script verifies the checksums of the release files, and the manual's links. The package, the tarball and the
# image must have the same binary. Each is then installed in private namespaces, and must serve a zone. The package
# is also upgraded and purged. The headers of `package.sh` and `image.sh` in this folder list the further checks.
set -euo pipefail
[[ $# = 1 && -e $1 ]] || { sed -n '2,7s/^# \{0,1\}//p' "$0" >&2; exit 2; }
given=$(realpath "$1")
cd "$(dirname "$0")/../.."
source scripts/lib/private.sh
source scripts/lib/buildah.sh
source tests/release/refusals.sh
checkout=$PWD
base=$(realpath -m "${CARGO_TARGET_DIR:-target}")/image-base-bookworm.oci
architecture=$(dpkg --print-architecture)

expect() { [ "$2" = "$1" ] || fail "expected $1, got $2"; }

make_base() {
    local mirror container storage=$work/storage
    # shellcheck disable=SC2016 # apt's own placeholder
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Codename: bookworm' | sed -n 1p)
    [ -n "$mirror" ] || fail "apt has no source for Debian 12; run apt-get update"
    unshare --mount debootstrap --variant=minbase bookworm "$work/base" "$mirror" >"$work/debootstrap.log" ||
        fail "$(tail "$work/debootstrap.log")"
    tar --create --file "$work/base.tar" --directory "$work/base" --exclude='./dev/*' --exclude='*.deb' .
    mkdir -p "$storage" "${base%/*}"
    container=$(builder from scratch)
    builder add --quiet "$container" "$work/base.tar" /
    builder commit --quiet --rm "$container" "oci-archive:$base.part"
    mv "$base.part" "$base"
}

# From another folder, with relative paths, and over what an interrupted run has left.
make_files() { # BINARY
    local version
    version=$("$1" --version | cut -d' ' -f2)
    [ -e "$base" ] || make_base
    folder="$work/the files"
    mkdir "$folder"
    echo stale | tee "$folder/SHA256SUMS-$architecture" >"$folder/ordain_${version}_$architecture.deb"
    ln -s "$1" "$work/binary"
    ln -s "$base" "$work/base.oci"
    (cd "$work" && "$checkout/scripts/release" --trial --binary binary --base-image oci-archive:base.oci 'the files') \
        >"$work/printed"
    expect "$(printf '%s\n' "$folder"/* | sort)" "$(sort "$work/printed")"
}

check_checksums() {
    local sums=SHA256SUMS-$architecture
    (cd "$folder" && sha256sum --check --strict "$sums")
    expect "$(find "$folder" -mindepth 1 ! -name "$sums" -printf '%f\n' | sort)" "$(cut -c 67- "$folder/$sums" | sort)"
}

check_manual() {
    mkdir "$work/manual"
    tar --extract --file "$folder"/ordain-*-manual.tar.gz --directory "$work/manual" --strip-components 1
    python3 scripts/lib/site/check_links.py "$work/manual"
    grep -q 'Quick start' "$work/manual"/searchindex*.js || fail "the manual has no search index"
}

# Runs a check. Later ones also run if it fails.
part() {
    local start=$SECONDS
    printf '\n--- %s\n' "$1"
    "${@:2}" || failed+=$'\n'$1
    echo "$1: $((SECONDS - start)) s"
}

scripts/lib/install.sh
scripts/lib/install.sh dpkg-shlibdeps buildah debootstrap
if [ -d "$given" ]; then
    folder=$given
else
    check_refusals
    make_files "$given"
fi
check_checksums
if [ "$architecture" = amd64 ]; then check_manual; fi

package=("$folder"/ordain_*_"$architecture".deb)
image=("$folder"/ordain-*-image-"$architecture".tar)
dpkg-deb --extract "${package[0]}" "$work/package"
binary=$work/package/usr/bin/ordain
tar --extract --to-stdout --file "$folder"/ordain-*-linux-"$architecture".tar.gz --wildcards \
    --no-wildcards-match-slash '*/bin/ordain' | cmp - "$binary" || fail "the tarball has another binary"

failed=''
for wheel in "$folder"/*.whl; do
    [ ! -e "$wheel" ] || part "wheel" tests/release/wheel.sh "$wheel"
done
part "package: lint" tests/release/package.sh "${package[0]}" lint
part "package: install and serve" tests/release/package.sh "${package[0]}" install
part "package: Your first server, and The second day" tests/release/package.sh "${package[0]}" manual
part "package and tarball: the commands of docs/install.md" \
    env ORDAIN_TEST_RELEASE_FILES="$folder" tests/start_pages/main.py "$binary" downloaded_package downloaded_tarball
part "image" tests/release/image.sh "${image[0]}" "$binary"
[ -z "$failed" ] || fail "these parts:$failed"

# shellcheck shell=bash
# shellcheck disable=SC2154 # The caller sets $storage.

# Runs Buildah with its images, containers and temporary files in the folder $storage. A killed `buildah run` leaves
# the latter behind.
builder() { TMPDIR=$storage buildah --root "$storage/root" --runroot "$storage/run" --storage-driver vfs "$@"; }

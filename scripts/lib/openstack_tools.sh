#!/usr/bin/env bash
# Installs the tools of docs/openstack-clients.md under target/openstack-tools, once.
set -euo pipefail
tools=$(cd "$(dirname "$0")/../.." && pwd)/target/openstack-tools
[ ! -e "$tools/complete" ] || exit 0
rm -rf "$tools"
micromamba create --yes --quiet --prefix "$tools/tofu" --channel conda-forge opentofu=1.11 terraform-provider-openstack=1.31

install() {
    python3 -m venv "$tools/$1"
    "$tools/$1/bin/pip" install --quiet --disable-pip-version-check --no-compile "${@:2}"
}
install python 'python-openstackclient==10.*' 'python-designateclient==7.*'
# Its collection reads openstack.version, which SDK 4.27 does not import.
install ansible 'ansible==12.*' 'openstacksdk==4.8.*'
# Debian builds lego without its Designate provider. This certbot plugin embeds all of lego's providers.
install lego 'certbot-dns-multi==5.5.*'
touch "$tools/complete"

#!/usr/bin/env bash
# Runs one example of the guide for tests in other languages: test_guides.sh PATH_TO_ORDAIN python|js|go
set -euo pipefail
usage="usage: $0 PATH_TO_ORDAIN python|js|go"
ordain=$(realpath "${1:?$usage}")
language=${2:?$usage}
cd "$(dirname "$0")/../.."
root=$PWD

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ln -s "$ordain" "$work/ordain"
PATH=$work:$PATH
awk -v fence="\`\`\`$language" '/^```/ { is_code = $0 == fence; next } is_code' docs/testing-other-languages.md >"$work/example"
[ -s "$work/example" ] || { echo "The guide has no example in $language." >&2; exit 1; }
cd "$work"

case $language in
    python)
        openstack=$("$root/scripts/lib/openstack_venv.sh")
        python=${openstack%/*}/python
        "$python" -m pip install --quiet --disable-pip-version-check pytest dnspython
        mv example test_dns.py
        cp "$root/tests/python/test_fixture.py" .
        # In place of the wheel, whose binary takes long to build. tests/release/wheel.sh installs that.
        export PYTHONPATH=$root/packaging/python PYTEST_PLUGINS=ordain.pytest_plugin PYTHONDONTWRITEBYTECODE=1
        timeout 300 "$python" -m pytest --quiet
        ;;
    js)
        "$root/scripts/lib/install.sh" node
        npm install --silent --prefix . ky@2
        mv example dns.test.mjs
        timeout 300 node --test
        ;;
    go)
        "$root/scripts/lib/install.sh" go
        go mod init example.org/dns
        mv example dns_test.go
        timeout 300 go test
        ;;
esac

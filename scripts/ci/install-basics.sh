#!/usr/bin/env bash
# Installs what the quick suite needs so that it skips nothing. The slow tests name further packages in test/plan.ts.
# This is a shell script, because CI runs it before npm has installed the dependencies.
set -euo pipefail
cd "$(dirname "$0")/../.."
export DEBIAN_FRONTEND=noninteractive

packages=$(sed -e 's/#.*//' -e '/^[[:space:]]*$/d' scripts/debian-packages.txt | awk '{print $1}')
for_tests="ipmitool openipmi
  gcc libc6-dev dump iputils-ping libfaketime lzop mount openvswitch-switch ovmf rclone swtpm swtpm-tools systemd util-linux-extra zsh fish"
missing=()
for package in $packages $for_tests; do
  dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'install ok installed' || missing+=("$package")
done
# Some tests download packages, so the lists must be current even if nothing is missing.
apt-get update -qq
if ((${#missing[@]})); then
  apt-get install -y -q --no-install-recommends "${missing[@]}"
fi

# The test data of etcd and Ganeti is only unpacked, because one package depends on Go and the other on all of Ganeti.
# test/conformance/testdata.ts looks for it in this place.
cache=${SKEIN_TEST_CACHE:-${TMPDIR:-/tmp}/skein-test-cache}
if [[ ! -d $cache/testdata ]]; then
  mkdir -p "$cache"
  work=$(mktemp -d -p "$cache")
  trap 'rm -rf "$work"' EXIT
  for package in golang-etcd-server-dev ganeti-testsuite; do
    (cd "$work" && apt-get download -qq "$package" && dpkg-deb -x "$package"_*.deb testdata)
  done
  mv -T "$work/testdata" "$cache/testdata"
fi

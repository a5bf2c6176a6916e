#!/usr/bin/env bash
# run.sh [DEBIAN]: tests both systemd units of a built checkout in a virtual machine. Needs root, and the packages of the part "vm"
# in .ci/run. The folder DEBIAN keeps the downloaded system for later runs.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf --one-file-system "$folder"' EXIT
debian=$(realpath "${1:-$folder/debian}")
cd "$(dirname "$0")/../.."
[ -d "$debian" ] || test/vm/debian.sh "$debian"
test/vm/disk.sh "$debian" "$folder"
# The network contains only the test and the guest. The namespace for processes ends QEMU together with the test.
unshare --net --pid --kill-child sh -ec '
  ip tuntap add tap0 mode tap
  ip address add 192.0.2.1/24 dev tap0
  ip link set tap0 up
  ip link set lo up
  exec env -i PATH="$PATH" tini -- node dist/test/vm/main.js "$0"' "$folder"

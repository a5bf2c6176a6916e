#!/usr/bin/env bash
# Prepares the servers that the benchmark compares with Gearmesh, in build/peers of this checkout. Debian packages are unpacked
# there, not installed, so that no service starts and the system does not change. Programs that are already installed are used
# from the system. NATS is built from its Go module, because Debian's release does not support `sync_interval: always`; without Go
# or the module, Debian's release is used. The clients for Node.js come from npm, and Celery from PyPI. At the end, the script
# prints where each server was found.
set -uo pipefail
cd "$(dirname "$0")/../../.."
target=$PWD/build/peers
nats=v2.15.2
mkdir -p "$target/packages" "$target/bin"

if command -v apt-get >/dev/null && command -v dpkg >/dev/null; then
  # A new container image has no package lists. Only root can update them.
  [ "$(id -u)" -ne 0 ] || apt-get update -qq || true
  rm -rf "$target/root" "$target/packages"/*.deb
  mkdir -p "$target/root"
  for package in beanstalkd redis-server rabbitmq-server nats-server gearman-job-server etcd-server; do
    # Missing packages, including dependencies, without those that only the system service or upgrades need.
    needed=$(apt-get install --simulate --no-install-recommends "$package" 2>/dev/null |
      sed -n 's/^Inst \([^ ]*\).*/\1/p' | grep -vxE 'logrotate|libpopt0|adduser|lsb-base|socat')
    [ -n "$needed" ] || continue
    # shellcheck disable=SC2086
    (cd "$target/packages" && apt-get download -qq $needed 2>/dev/null) || echo "$package: download failed" >&2
  done
  for file in "$target/packages"/*.deb; do
    [ -e "$file" ] && dpkg -x "$file" "$target/root"
  done
  rm -f "$target/packages"/*.deb
else
  echo 'apt-get is not available: only installed servers can be measured' >&2
fi
rmdir "$target/packages" 2>/dev/null

# Erlang's own start script works only in the folder for which the package was built.
if [ -x "$target/root/usr/lib/erlang/bin/erl" ]; then
  cat >"$target/bin/erl" <<'ERL'
#!/bin/sh
ROOTDIR=$(cd "$(dirname "$0")/../root/usr/lib/erlang" && pwd)
for BINDIR in "$ROOTDIR"/erts-*/bin; do :; done
EMU=beam
PROGNAME=erl
export ROOTDIR BINDIR EMU PROGNAME
exec "$BINDIR/erlexec" "$@"
ERL
  chmod 755 "$target/bin/erl"
fi

if ! "$target/bin/nats-server" --version 2>/dev/null | grep -qF "$nats"; then
  if command -v go >/dev/null; then
    GOBIN=$target/bin go install -trimpath "github.com/nats-io/nats-server/v2@$nats" ||
      echo "nats-server $nats: build failed" >&2
  else
    echo "nats-server $nats: not built, because Go is not installed" >&2
  fi
fi

mkdir -p "$target/clients"
cp test/bench/peers/package.json test/bench/peers/package-lock.json "$target/clients"
npm ci --prefix "$target/clients" --ignore-scripts || echo 'the clients for these servers could not be installed' >&2

# Celery, and the Python SDK with its dependencies.
python3 -m venv "$target/python" &&
  "$target/python/bin/python" -m pip install --quiet --disable-pip-version-check 'celery[redis]==5.7.0' --editable sdk/python ||
  echo 'Celery and the Python SDK could not be installed' >&2

for program in gearmand beanstalkd redis-server rabbitmq-server nats-server etcd; do
  found=
  for folder in "$target/bin" "$target/root"/usr/{lib/rabbitmq/bin,bin,sbin} /usr/{local/,}{bin,sbin}; do
    [ -x "$folder/$program" ] && found=$folder/$program && break
  done
  echo "$program: ${found:-not found}"
done

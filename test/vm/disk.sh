#!/usr/bin/env bash
# disk.sh DEBIAN FOLDER: installs Node.js, the built package and both units into a copy of the system DEBIAN, as the manual
# describes. Writes the disk, the kernel and the credentials of the guest into FOLDER.
set -euo pipefail
checkout=$PWD
package=/usr/local/lib/node_modules/gearmesh
gearmesh() { node "$checkout/dist/gearmesh.mjs" "$@"; }
put() { install -D -m 644 /dev/stdin "root$1"; }

cp -a "$1" "$2/root"
cd "$2"
install "$(node -p process.execPath)" root/usr/local/bin/node
mkdir -p "root$package/dist"
cp -a "$checkout"/{package.json,deploy,proto} "root$package"
cp -a "$checkout"/dist/{gearmesh.mjs,program.mjs,dashboard} "root$package/dist"
ln -s "$package/dist/gearmesh.mjs" root/usr/local/bin/gearmesh

gearmesh certs create secrets --node n1=192.0.2.2 >/dev/null
gearmesh access secret secrets/admin.token >/dev/null
install -D -m 600 -t root/etc/gearmesh secrets/{n1.key,admin.token}
install -m 644 -t root/etc/gearmesh secrets/{n1,ca}.crt
put /etc/gearmesh/server.yaml <<END
id: n1
data-dir: /var/lib/gearmesh
listen-grpc: 192.0.2.2:7730
tls-cert: /etc/gearmesh/n1.crt
tls-key: /etc/gearmesh/n1.key
admin-token-file: /etc/gearmesh/admin.token
# Emulation makes Node.js 20 to 40 times slower.
election-timeout-ms: 5s
heartbeat-ms: 1s
# Shorter than the rest of the job "linger", so that a node that stops too early misses its result.
drain-timeout-ms: 1s
END
put /etc/gearmesh/agent.yaml <<'END'
endpoints: [192.0.2.2:7730]
tls-ca: /etc/gearmesh/ca.crt
token-file: /etc/gearmesh/admin.token
require-limits: true
functions:
  who:
    as: www-data
    limits: { memory: 64M }
    run: [/bin/sh, -c, 'id -un; cat /sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)/memory.max']
  linger:
    as: www-data
    stop-after: 5min
    run: [/bin/sh, -c, 'touch /tmp/lingering; until [ -e /run/stopping ]; do sleep 1; done; sleep 20']
END

put /etc/systemd/system/network.service <<END
[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip address add 192.0.2.2/24 dev eth0
ExecStart=ip link set eth0 up
[Install]
WantedBy=network-online.target
END
# A shell for the test. Only its network namespace can reach the port.
put /etc/systemd/system/shell.socket <<END
[Socket]
ListenStream=23
Accept=yes
[Install]
WantedBy=sockets.target
END
put /etc/systemd/system/shell@.service <<END
[Service]
ExecStart=-/bin/sh
StandardInput=socket
END
put /etc/systemd/system.conf.d/slow.conf <<<$'[Manager]\nDefaultTimeoutStartSec=10min'
put /etc/hosts <<<'127.0.0.1 localhost'
put /etc/resolv.conf </dev/null

chroot root sh -ec "
  useradd --system --user-group --home-dir /var/lib/gearmesh --shell /usr/sbin/nologin gearmesh
  chown gearmesh /etc/gearmesh/n1.key /etc/gearmesh/admin.token
  systemd-machine-id-setup
  systemctl --quiet mask getty.target timers.target ldconfig.service systemd-journal-catalog-update.service
  systemctl --quiet enable network.service shell.socket $package/deploy/gearmesh.service $package/deploy/gearmesh-agent.service"
cp root/boot/initrd initrd
cp root/boot/vmlinuz-* kernel
mkfs.ext4 -q -d root disk 8G

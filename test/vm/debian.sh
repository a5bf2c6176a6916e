#!/usr/bin/env bash
# debian.sh FOLDER: installs the system of the guest into a new folder. This is the only step that needs a network.
set -euo pipefail
rm -rf --one-file-system "$1.partial"
mmdebstrap --mode=root --variant=essential --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --include=systemd-sysv,dbus,kmod,linux-image-cloud-amd64,tiny-initramfs,iproute2,passwd,libstdc++6,libatomic1 \
  trixie "$1.partial" "${DEBIAN_MIRROR:-http://deb.debian.org/debian}"
chroot "$1.partial" mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_pci,virtio_blk,virtio_net "$(ls "$1.partial/lib/modules")"
mv "$1.partial" "$1"

#!/bin/sh
# Builds Debian 13 for TestSystemsBooted in the current directory: the files kernel and disk, and the
# SSH key of the user ada, who may use sudo. It needs root.
set -eu

packages=linux-image-cloud-amd64,tiny-initramfs,systemd-sysv,udev,mount,e2fsprogs
packages=$packages,dbus-user-session,libpam-systemd,openssh-server,sudo,apparmor,python3-minimal
# Without /sys, no package can load an AppArmor profile into the kernel of this machine.
mmdebstrap --variant=essential --skip=chroot/mount/sys --dpkgopt=force-unsafe-io --include="$packages" trixie tree

useradd --root "$PWD/tree" --create-home --password '*' --groups sudo,systemd-journal ada
echo '%sudo ALL=(ALL) NOPASSWD: ALL' >tree/etc/sudoers.d/test
ssh-keygen -q -t ed25519 -N '' -f key
install -D -m 644 key.pub tree/home/ada/.ssh/authorized_keys

echo booted >tree/etc/hostname
echo '127.0.0.1 localhost booted' >tree/etc/hosts
rm -f tree/etc/resolv.conf
cat >tree/etc/systemd/network/qemu.network <<EOF
[Match]
Driver=virtio_net
[Network]
Address=10.0.2.15/24
EOF
chroot tree systemctl enable systemd-networkd.service
chroot tree systemctl mask getty.target systemd-networkd-wait-online.service
# Under emulation, compiling Debian's own profiles would take most of each boot.
find tree/etc/apparmor.d -maxdepth 1 -type f -delete

cp tree/boot/vmlinuz-* kernel
mke2fs -q -t ext4 -d tree disk 6G

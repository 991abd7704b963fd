# Writes the files that installing Ganeti and an SSH server would add to this machine into the archive $1.
# Run it with `unshare --mount`: the packages are installed in an overlay in memory, so this machine does not change.
set -eu
export DEBIAN_FRONTEND=noninteractive
mount --make-rprivate /
mount -t tmpfs -o mode=755 upper /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
mount -t proc proc /mnt/root/proc
mount --rbind /dev /mnt/root/dev
chroot /mnt/root sh -eu <<'END'
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
ln -sf /bin/true /usr/sbin/update-initramfs
rm -rf /var/lib/man-db/auto-update /var/lib/ganeti /etc/ganeti/hooks
apt-get install -q -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
  ganeti ganeti-os-noop openssh-server </dev/null
END
# Character devices are the overlay's marks for deleted files.
find /mnt/upper -type c -delete
tar -C /mnt/upper -cf "$1" --exclude=./var/cache --exclude=./var/lib/dpkg --exclude=./var/lib/apt --exclude=./usr/share/doc .

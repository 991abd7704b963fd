# Turns the unpacked system in $root into one guest. Nothing in it is executed on the host.

# put PATH: writes standard input to that file of the guest.
put() {
  mkdir -p "$(dirname "$root$1")"
  cat >"$root$1"
}

# enable_unit UNIT
enable_unit() {
  ln -sf "/lib/systemd/system/$1" "$root/etc/systemd/system/multi-user.target.wants/$1"
}

# nic INDEX FIELD: the value of NIC_INDEX_FIELD, or nothing.
nic() {
  printenv "NIC_$1_$2" || true
}

# route_nic GATEWAY|GATEWAY6 SEPARATOR: the first NIC that can give the default route for addresses with that separator.
route_nic() {
  for candidate in $(seq 0 $((NIC_COUNT - 1))); do
    [ -z "$(nic "$candidate" "SKIP_$1")" ] || continue
    case $(nic "$candidate" IP)$(nic "$candidate" IPS) in
      '') ;; # It learns its routes from the network.
      *"$2"*) [ -n "$(nic "$candidate" "NETWORK_$1")" ] || continue ;;
      *) continue ;;
    esac
    echo "$candidate"
    return
  done
}

# gateways INDEX: the default gateways of a NIC that has addresses.
gateways() {
  if [ -n "$OSP_GATEWAY" ]; then
    [ "$1" -ne 0 ] || echo "$OSP_GATEWAY"
    return
  fi
  [ "$(route_nic GATEWAY .)" != "$1" ] || nic "$1" NETWORK_GATEWAY
  [ "$(route_nic GATEWAY6 :)" != "$1" ] || nic "$1" NETWORK_GATEWAY6
}

# fixed_addresses INDEX ADDRESS...: the part of a systemd.network file for a NIC that has addresses.
fixed_addresses() {
  index=$1
  shift
  for address; do
    case $address in
      *:*) subnet=$(nic "$index" NETWORK_SUBNET6) length=64 ;;
      *) subnet=$(nic "$index" NETWORK_SUBNET) length=24 ;;
    esac
    if [ -n "$subnet" ]; then length=${subnet#*/}; else length=${OSP_PREFIX_LENGTH:-$length}; fi
    echo "Address=$address/$length"
  done
  # With systemd-resolved on the host, /etc/resolv.conf names only its local stub.
  for server in ${OSP_NAMESERVER:-$(cat /run/systemd/resolve/resolv.conf /etc/resolv.conf 2>/dev/null |
    awk '$1 == "nameserver" && $2 !~ /^(127\.|::1$)/ && !seen[$2]++ { print $2 }')}; do
    echo "DNS=$server"
  done
  for gateway in $(gateways "$index"); do
    printf '[Route]\nGateway=%s\nGatewayOnLink=yes\n' "$gateway"
  done
}

configure_network() {
  echo "${INSTANCE_NAME%%.*}" | put /etc/hostname
  echo "127.0.1.1 $INSTANCE_NAME ${INSTANCE_NAME%%.*}" >>"$root/etc/hosts"
  for index in $(seq 0 $((${NIC_COUNT:-0} - 1))); do
    addresses=$(nic "$index" IPS)
    : "${addresses:=$(nic "$index" IP)}"
    {
      printf '[Match]\nMACAddress=%s\n[Network]\n' "$(nic "$index" MAC)"
      if [ -n "$addresses" ]; then fixed_addresses "$index" $addresses; else echo DHCP=yes; fi
    } | put "/etc/systemd/network/50-nic$index.network"
  done
  # For NICs that are added later, or whose MAC address changes.
  printf '[Match]\nName=en*\n[Network]\nDHCP=yes\n' | put /etc/systemd/network/90-dhcp.network
  enable_unit systemd-networkd.service
  ln -sf ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
}

# Root has no password. Only an administrator of the cluster can open the serial console, so it needs no login.
configure_login() {
  put /etc/systemd/system/serial-getty@ttyS0.service.d/autologin.conf <<'END'
[Service]
ExecStart=
ExecStart=-/sbin/agetty --autologin root --keep-baud 115200,38400,9600 %I $TERM
END
  put /etc/systemd/system/ssh.service.d/host-keys.conf <<'END'
[Service]
ExecStartPre=
ExecStartPre=/usr/bin/ssh-keygen -A
ExecStartPre=/usr/sbin/sshd -t
END
  if [ -n "$OSP_SSH_KEY" ]; then printf '%s\n' "$OSP_SSH_KEY" | (umask 077 && put /root/.ssh/authorized_keys); fi
}

# configure_boot UUID: that of the root file system.
configure_boot() {
  echo "UUID=$1 / ext4 errors=remount-ro 0 1" | put /etc/fstab
  put /etc/default/grub.d/serial-console.cfg <<'END'
GRUB_TIMEOUT=1
GRUB_CMDLINE_LINUX="console=tty0 console=ttyS0,115200"
GRUB_SERIAL_COMMAND="serial --speed=115200"
GRUB_TERMINAL_INPUT="console serial"
GRUB_TERMINAL_OUTPUT="gfxterm serial"
END
  put /boot/grub/grub.cfg <<END
# update-grub replaces this file, at the latest when the kernel is upgraded.
serial --speed=115200
insmod all_video
loadfont unicode
terminal_input console serial
terminal_output gfxterm serial
set timeout=1
menuentry 'Debian GNU/Linux' {
  linux /vmlinuz root=UUID=$1 ro console=tty0 console=ttyS0,115200 quiet
  initrd /initrd.img
}
END
}

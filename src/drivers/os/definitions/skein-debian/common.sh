# Settings and helpers for the scripts of this definition, which run with its directory as the working directory.
set -eu
umask 022

# An administrator can override these in /etc/default/skein-debian. They are not OS parameters, because whoever chooses
# the mirror or the cache runs code as root on the host.
CACHE_DIR=/var/cache/skein/debian
CACHE_DAYS=14
MIRROR=
SUITE=$(. /etc/os-release && [ "$ID" = debian ] && echo "${VERSION_CODENAME:-stable}" || echo stable)
for settings in /etc/default/skein-debian ./settings; do
  if [ -r "$settings" ]; then . "$settings"; fi
done
archive=$CACHE_DIR/$SUITE-amd64.tar

fail() {
  echo "skein-debian: $*" >&2
  exit 1
}

need() {
  command -v "$1" >/dev/null || fail "program $1 was not found; install the Debian package $2"
}

# partition DISK MIB: creates one partition, and sets partition_mib to its size. A DOS partition table ends at 2 TiB.
partition() {
  partition_mib=$((($2 < 2097152 ? $2 : 2097152) - 1))
  echo "start=2048, size=$((partition_mib * 2048)), type=83, bootable" | sfdisk --quiet --no-reread --no-tell-kernel "$1"
}

# These values are written into configuration files, so none of them may contain a line break.
check_parameters() {
  case "${OSP_SSH_KEY:=}" in
    *[[:cntrl:]]*) fail "parameter ssh_key has several lines, expected one public key" ;;
    '' | ssh-*' '* | ecdsa-*' '* | sk-*' '*) ;;
    *) fail "parameter ssh_key is not a public key, expected the content of a file such as id_ed25519.pub" ;;
  esac
  case "${OSP_PREFIX_LENGTH:=}" in
    '' | [0-9] | [1-9][0-9] | 1[01][0-9] | 12[0-8]) ;;
    *) fail "parameter prefix_length is '$OSP_PREFIX_LENGTH', expected a number from 0 to 128" ;;
  esac
  case "${OSP_GATEWAY:=}" in
    *[!0-9a-fA-F.:]*) fail "parameter gateway is '$OSP_GATEWAY', expected an IP address" ;;
  esac
  case "${OSP_NAMESERVER:=}" in
    *[!0-9a-fA-F.:]*) fail "parameter nameserver is '$OSP_NAMESERVER', expected an IP address" ;;
  esac
}

# The provider loopfile keeps each volume as a sparse file in a directory that all nodes mount, and attaches it as a loop
# device. Direct I/O keeps its data out of the node's page cache.
set -eu

fail() {
  echo "$*" >&2
  exit 1
}

case ${EXTP_POOL:-} in
*[!A-Za-z0-9_-]*) fail "invalid pool \"$EXTP_POOL\": expected letters, digits, - and _" ;;
esac

# The directory is never created here: if it is missing, a mount probably is.
directory=${LOOPFILE_DIR:-/srv/skein/loopfile}${EXTP_POOL:+/$EXTP_POOL}
[ -d "$directory" ] || fail "directory $directory does not exist; create or mount it"
file=$directory/${VOL_NAME:-}

# Prints the loop devices of the volume.
devices() {
  losetup --noheadings --output NAME --associated "$file"
}

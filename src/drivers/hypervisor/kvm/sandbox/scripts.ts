/**
 * The shell scripts that build QEMU's sandbox and enter it. They are needed because Node can neither mount
 * nor change its namespace, and because the process that the keeper (the host's supervisor process) starts
 * must itself become QEMU. The text is constant: everything that varies comes as an argument.
 */
import { launch_marker } from '../../../process/launch-marker.ts';

/**
 * One step of {@link run_steps}: a verb and its two operands. For most verbs, `from` is a path or device on
 * the host, and `to` is a path in the sandbox.
 */
export type Step = readonly [
  verb:
    | 'share'
    | 'chmod'
    | 'same'
    | 'cover'
    | 'bind'
    | 'view'
    | 'copy'
    | 'device'
    | 'link'
    | 'unbind'
    | 'unlink'
    | 'tmp',
  from: string,
  to: string,
];

/** The host's programs, libraries and settings. An unprivileged user can change none of them. */
export const system_directories = ['/usr', '/etc', '/opt', '/sys', '/bin', '/sbin', '/lib', '/lib64'];

/**
 * A shell loop that runs the steps in its arguments, up to `--`. `view` is a read-only `bind`. A mount point
 * is never deleted, because below a system directory it is the host's own file. Copies and device files are
 * accessible to all users, which is safe because no other process has this root directory.
 */
const run_steps = `
while [ "$1" != -- ]; do
  at=$root$3
  case $1 in bind|view|copy|device|link) [ -d "\${at%/*}" ] || mkdir -p "\${at%/*}" ;; esac
  case $1 in
    share) chgrp "$2" "$3" ;;
    chmod) chmod "$2" "$3" ;;
    same) [ "$2$3" -ef "$3" ] || { echo "$3 was mounted after the guest started" >&2; exit 1; } ;;
    cover) [ -e "$at/.covered" ] || { mount -n -t tmpfs -o mode=755,nosuid sandbox "$at"; : > "$at/.covered"; } ;;
    bind|view)
      if [ -d "$2" ]; then [ -d "$at" ] || mkdir "$at"; else [ -e "$at" ] || : > "$at"; fi
      if [ $1 = view ]; then mode=ro; else mode=rw; fi
      mount -n --bind -o $mode "$2" "$at" ;;
    copy)
      install -m 555 "$2" "$root/.copy"
      [ -e "$at" ] || : > "$at"
      mount -n --bind "$root/.copy" "$at"
      rm "$root/.copy" ;;
    device) [ -e "$at" ] || mknod -m 666 "$at" $2 ;;
    link) ln -sfn "$2" "$at" ;;
    unbind) umount -n -l -c "$at" 2> /dev/null || : ;;
    unlink) rm -f "$at" ;;
    tmp) mkdir -p "$root/tmp"; chmod 1777 "$root/tmp" ;;
  esac
  shift 3
done
shift`;

/** The file by which a sandbox is recognized from outside. */
export const sandbox_sign = '.sandbox';

/**
 * Runs as root in a new mount namespace. Arguments: the root directory, a file for the pid, the steps, `--`,
 * the user, its group, its other groups, the working directory, and QEMU's command line.
 *
 * The change of user clears the parent-death signal, and `setpriv` sets it again afterwards. A keeper that
 * dies in between sends no signal, so the last shell checks that its parent is still the keeper.
 *
 * It uses `chroot` and not `pivot_root`, so that the agent can still bind the host's files in this namespace.
 * A process without capabilities cannot leave a chroot, and Linux does not let it create a user namespace
 * there.
 */
export const launch_script = `${launch_marker}set -eu
umask 022
root=$1 pid_file=$2
shift 2
mount -n -t tmpfs -o mode=755,nosuid sandbox "$root"
for dir in ${system_directories.join(' ')}; do
  if [ -L $dir ]; then cp -P $dir "$root"
  elif [ -d $dir ]; then mount -n --rbind -o X-mount.mkdir $dir "$root$dir"; fi
done
mount -n -t proc -o hidepid=2,nosuid,nodev,noexec,X-mount.mkdir proc "$root/proc"
${run_steps}
: > "$root/${sandbox_sign}"
echo $$ > "$pid_file"
uid=$1 gid=$2 groups=$3
shift 3
exec chroot "$root" setpriv --reuid "$uid" --regid "$gid" --groups "$groups" \\
  --inh-caps -all --bounding-set -all --no-new-privs --pdeathsig KILL -- \\
  /bin/sh -c '${launch_marker}[ "$PPID" = "$1" ] && cd "$2" || exit 125; shift 2; exec "$@"' sh "$PPID" "$@"`;

/** Runs as root in the namespace of a running guest. Arguments: the root directory, the steps, and `--`. */
export const change_script = `set -eu
umask 022
root=$1
shift
[ -e "$root/${sandbox_sign}" ] || { echo "the guest has ended" >&2; exit 1; }
${run_steps}`;

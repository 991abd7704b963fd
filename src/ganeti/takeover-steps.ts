/**
 * Generates the shell commands with which an administrator moves guests from Ganeti to Skein, one at a time.
 * Neither cluster can do this alone, because each knows only its own side. The instance is first marked
 * offline in Ganeti, so that Ganeti does not start it again.
 */

import { oneLine, shellWord } from '../text/escape.ts';
import type { Bringing } from './disks.ts';
import type { PendingGuest, WaitingGuest } from './planning.ts';

/** Quotes a string as one argument for a POSIX shell. */
export const quoted = shellWord;

/** Ganeti checks its instance policy even for this change. */
export const markOffline = (name: string): string => `gnt-instance modify --offline --ignore-ipolicy ${name}`;

/** Returns the lines of a script for `sh`. Explanations are included as shell comments. */
export function takeoverSteps(guests: readonly WaitingGuest[]): readonly string[] {
  const nodes = [...new Set(guests.map(({ node }) => node))];
  return nodes.flatMap((node) => {
    const here = guests.filter((guest) => guest.node === node);
    const room_mib = here
      .flatMap(({ bring }) => bring)
      .filter(({ how }) => how === 'copy')
      .reduce((sum, { size_mib }) => sum + size_mib, 0);
    const room = room_mib === 0 ? '' : `; up to ${Math.ceil(room_mib / 1024)} GiB are copied`;
    return [`# ==== ${oneLine(node)}: ${here.length} guests${room}`, '', ...here.flatMap(stepsOf)];
  });
}

/** Where Ganeti's master keeps its live configuration. */
export const ganeti_config_path = '/var/lib/ganeti/config.data';

/**
 * Returns the commands for guests whose disks stay where they are. Each command of a guest runs only if the
 * previous ones have succeeded.
 */
export function inPlaceSteps(guests: readonly PendingGuest[]): readonly string[] {
  if (guests.length === 0) return [];
  const stepsFor = ({ node, admin_state, ...guest }: PendingGuest): readonly string[] => {
    const name = quoted(oneLine(guest.name));
    const commands = [
      `skein import ganeti --in-place --check --instance ${name} ${ganeti_config_path}`,
      // The shutdown also deactivates the disks of an instance that is down.
      ...(admin_state === 'offline' ? [] : [`gnt-instance shutdown ${name}`, markOffline(name)]),
      `skein import ganeti --in-place --yes --instance ${name} ${ganeti_config_path}`,
      ...(admin_state === 'up' ? [`skein instance startup ${name}`] : []),
    ];
    return [`# -- ${name} on ${oneLine(node)}, ${admin_state} in Ganeti`, commands.join(' &&\n  '), ''];
  };
  return ["# ==== In place: run these commands on Ganeti's master", '', ...guests.flatMap(stepsFor)];
}

function stepsOf(guest: WaitingGuest): readonly string[] {
  const { node, admin_state, bring, was_mirrored } = guest;
  const name = quoted(oneLine(guest.name));
  const stop = [
    ...(admin_state === 'up' ? [`gnt-instance shutdown ${name}`] : []),
    ...(admin_state === 'offline' ? [] : [markOffline(name)]),
  ];
  return [
    `# -- ${name}, ${admin_state} in Ganeti`,
    ...(stop.length === 0 ? [] : ["# on Ganeti's master:", stop.join(' && ')]),
    ...(bring.length === 0 ? [] : [`# on ${oneLine(node)}:`, ...bring.flatMap(bringing)]),
    ...(was_mirrored || admin_state === 'up' ? ['# on any node of this cluster:'] : []),
    ...(was_mirrored
      ? [`skein instance modify -t mirror ${name}   # add a secondary replica, as with DRBD`]
      : []),
    ...(admin_state === 'up' ? [`skein instance startup ${name}`] : []),
    '',
  ];
}

/** File systems that are never local to one host. */
const share_types =
  'nfs,nfs4,cifs,smb3,ceph,fuse.ceph-fuse,fuse.glusterfs,gfs2,ocfs2,lustre,gpfs,beegfs,virtiofs';

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

/**
 * Wraps the commands in a check that the destination is on shared storage. An unmounted share leaves an empty
 * local directory, where the only copy of the disk would depend on one host.
 */
function onShare({ from, to }: Bringing, commands: readonly string[]): readonly string[] {
  const share = quoted(parentOf(parentOf(to)));
  const same_file_system = `test "$(stat -Lc %d ${share})" = "$(stat -Lc %d ${quoted(from)})"`;
  return [
    `if findmnt -T ${share} -t ${share_types} >/dev/null ||`,
    `  ${same_file_system}`,
    'then',
    ...commands.map((command) => `  ${command}`),
    `else echo 'The disk was not moved. First mount the share at' ${share} >&2; false; fi`,
  ];
}

function bringing(disk: Bringing): readonly string[] {
  return disk.shared ? onShare(disk, transfer(disk)) : transfer(disk);
}

/**
 * Returns the commands that transfer a disk. The destination file appears only when it is complete. An
 * existing file is never overwritten, because a guest that has been started on it would lose its data.
 */
function transfer({ how, from, to }: Bringing): readonly string[] {
  // mkdir runs without -p, because a missing storage directory may mean that a file system is not mounted.
  const directory = `test -d ${quoted(parentOf(to))} || mkdir -m 750 ${quoted(parentOf(to))}`;
  if (how === 'move') return [directory, `mv -n ${quoted(from)} ${quoted(to)}`];
  const part = quoted(`${to}.part`);
  return [
    directory,
    `dd if=${quoted(from)} of=${part} bs=4M conv=sparse,fsync status=progress && mv -n ${part} ${quoted(to)}`,
  ];
}

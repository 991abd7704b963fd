/**
 * How running guests change hands, one after the other, as commands that a person types: no cluster can do it
 * alone, since each knows its own side only. Ganeti is told first that the instance is offline, so that
 * nothing there starts it again.
 */

import { oneLine, shellWord } from '../text/escape.ts';
import type { Bringing } from './disks.ts';
import type { PendingGuest, WaitingGuest } from './planning.ts';

/** A word for a POSIX shell. */
export const quoted = shellWord;

/** Lines for `sh`, what is not a command as comments. */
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

/** For guests whose disks stay where they are. A command runs only if the ones before it have succeeded. */
export function inPlaceSteps(guests: readonly PendingGuest[]): readonly string[] {
  if (guests.length === 0) return [];
  const stepsFor = ({ node, admin_state, ...guest }: PendingGuest): readonly string[] => {
    const name = quoted(oneLine(guest.name));
    const commands = [
      `skein import ganeti --in-place --check --instance ${name} ${ganeti_config_path}`,
      // The shutdown also deactivates the disks of an instance that is down.
      ...(admin_state === 'offline'
        ? []
        : [`gnt-instance shutdown ${name}`, `gnt-instance modify --offline --ignore-ipolicy ${name}`]),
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
    ...(admin_state === 'offline' ? [] : [`gnt-instance modify --offline ${name}`]),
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
 * A share that is not mounted leaves an empty directory, where the only copy of the disk would depend on one
 * host.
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

/** Complete or not there, and never over what is: a guest that has been started since would lose its data. */
function transfer({ how, from, to }: Bringing): readonly string[] {
  // Without -p, because a missing storage directory may be a file system that is not mounted.
  const directory = `test -d ${quoted(parentOf(to))} || mkdir -m 750 ${quoted(parentOf(to))}`;
  if (how === 'move') return [directory, `mv -n ${quoted(from)} ${quoted(to)}`];
  const part = quoted(`${to}.part`);
  return [
    directory,
    `dd if=${quoted(from)} of=${part} bs=4M conv=sparse,fsync status=progress && mv -n ${part} ${quoted(to)}`,
  ];
}

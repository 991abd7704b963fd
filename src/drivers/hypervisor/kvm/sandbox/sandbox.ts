/**
 * Runs QEMU without privileges, under its seccomp filter, and in its own root directory
 * (docs/internals/sandbox.md). That root exists only in QEMU's mount namespace, so it disappears with the
 * process. A list in the guest's directory records which paths were put into the root, so that any later
 * agent can add and remove paths.
 */
import { existsSync } from 'node:fs';
import { chmod, chown, mkdir, open, realpath, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isSandboxed } from '../../../../config/hypervisors/kvm-values.ts';
import { createTurns } from '../../../../runtime/turns.ts';
import { readJson } from '../../../process/durable-file.ts';
import { requireProgram } from '../../../process/program-path.ts';
import { outputTail, runCommand } from '../../../process/run-command.ts';
import { filesFor } from '../../../storage/storage-files.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { type Grant, type GrantedGuest, grantsOf, type SandboxFiles } from './grants.ts';
import { dropsPrivileges, instanceId, type SandboxUser } from './identity.ts';
import { change_script, launch_script, type Step, sandbox_sign } from './scripts.ts';
import { destination, isSystemPath, type Placement, place, statOrNull } from './steps.ts';

interface Entry extends Grant, Omit<Placement, 'steps'> {
  /** True if adding or removing this path was begun and may not have been finished. */
  readonly unsure?: true;
}

const change_timeout_ms = 20_000;
/** Serializes the changes to each sandbox, keyed by the guest's directory. */
const turns = createTurns();

const listFile = (files: SandboxFiles): string => join(files.directory, 'sandbox.json');
const pidFile = (files: SandboxFiles): string => join(files.directory, 'sandbox.pid');
const rootOf = async (files: SandboxFiles): Promise<string> => join(await realpath(files.directory), 'root');

const readList = async (files: SandboxFiles): Promise<readonly Entry[]> =>
  ((await readJson(listFile(files))) ?? []) as readonly Entry[];

/** The list is not synced to disk, because no sandbox survives a reboot of its host. */
async function writeList(files: SandboxFiles, entries: readonly Entry[]): Promise<void> {
  await writeFile(`${listFile(files)}.new`, JSON.stringify(entries), { mode: 0o600 });
  await rename(`${listFile(files)}.new`, listFile(files));
}

async function placeAll(grants: readonly Grant[], gid: number): Promise<{ steps: Step[]; entries: Entry[] }> {
  const steps: Step[] = [];
  const entries: Entry[] = [];
  for (const grant of new Map(grants.map((each) => [each.path, each])).values()) {
    const found = await place(grant, gid);
    if (found === null) continue;
    const { steps: own, ...rest } = found;
    steps.push(...own);
    entries.push({ path: grant.path, access: grant.access, ...rest });
  }
  return { steps, entries };
}

/**
 * QEMU's options for its seccomp filter. With it, QEMU can neither start programs nor change its user or
 * CPUs.
 */
export const seccompArguments = ({ hvparams }: GuestSpec): readonly string[] =>
  isSandboxed(hvparams)
    ? ['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny']
    : [];

/** Lets QEMU create its sockets and write its logs. The sticky bit protects the agent's files. */
async function openDirectory(files: SandboxFiles, gid: number): Promise<void> {
  for (const path of [files.console_log, files.reset_log]) {
    const log = await open(path, 'a');
    try {
      await log.chown(0, gid);
      await log.chmod(0o660);
    } finally {
      await log.close();
    }
  }
  await chown(files.directory, 0, gid);
  await chmod(files.directory, 0o1770);
}

/**
 * Call this once QEMU has its sockets, and before it runs the guest or receives its state. From then on QEMU
 * cannot create or replace anything in its directory, so it cannot put a symbolic link where the agent will
 * look.
 */
export async function lockDirectory(files: SandboxFiles): Promise<void> {
  if (existsSync(listFile(files))) await chmod(files.directory, 0o750);
}

/** @throws DriverError for a QEMU that was found elsewhere on the agent's PATH */
export function checkVisible(qemu: string): void {
  if (isSystemPath(qemu)) return;
  const hint = 'install QEMU in /usr or /opt, or set the hypervisor parameter sandbox=false';
  throw new DriverError('unsupported', `${qemu} cannot be run in the sandbox`, hint);
}

/**
 * Prepares the sandbox, and resolves with the arguments that go before QEMU's command line.
 * @param more Additional paths that QEMU needs only while it starts.
 */
export async function prepareSandbox(
  record: GrantedGuest,
  files: SandboxFiles,
  { uid, gid, groups }: SandboxUser,
  more: readonly Grant[],
): Promise<readonly string[]> {
  const unshare = await requireProgram('unshare');
  const grants = grantsOf(record);
  const isScratch = ({ access }: Grant): boolean => access === 'scratch';
  // Scratch directories are mounted first, because mounting a directory would hide whatever was placed below
  // it earlier.
  const first = await placeAll(grants.filter(isScratch), gid);
  await writeList(files, first.entries);
  const own = await destination(files.directory);
  const rest = await placeAll([...grants.filter((grant) => !isScratch(grant)), ...more], gid);
  await writeList(files, [...first.entries, ...rest.entries]);
  const root = await rootOf(files);
  await mkdir(root, { recursive: true });
  await openDirectory(files, gid);
  const steps = [...first.steps, ...own.before, ['bind', files.directory, own.to], ...rest.steps];
  return [
    // As a slave, the namespace follows the host's later mounts, and keeps no file system busy that the host
    // unmounts.
    unshare,
    '--mount',
    '--propagation',
    'slave',
    '/bin/sh',
    '-c',
    launch_script,
    'sandbox',
    root,
    pidFile(files),
    ...steps.flat(),
    '--',
    String(uid),
    String(gid),
    groups.join(','),
    files.jail,
  ];
}

/** Returns the PID of the process in the guest's sandbox, or null if there is none. */
async function sandboxPid(files: SandboxFiles): Promise<number | null> {
  const pid = (await readJson(pidFile(files)).catch(() => null)) as number | null;
  // The PID may have been reused by another process, even by another guest. So check that its root is this
  // guest's sandbox.
  const signs = [`/${sandbox_sign}`, pidFile(files)];
  return pid !== null && signs.every((path) => existsSync(`/proc/${pid}/root${path}`)) ? pid : null;
}

async function isCurrent({ path, inode, unsure }: Entry): Promise<boolean> {
  return !unsure && (inode === undefined || ((await statOrNull(path))?.ino ?? inode) === inode);
}

/**
 * Adds paths to the sandbox of a running guest and removes others.
 * @param choose Returns the desired paths, given the current ones.
 */
function change(
  files: SandboxFiles,
  guest: GuestSpec,
  choose: (has: readonly Entry[]) => readonly Grant[],
): Promise<void> {
  return turns.take(files.directory, async () => {
    const pid = await sandboxPid(files);
    if (pid === null) return;
    const has = await readList(files);
    const wanted = choose(has);
    const kept: Entry[] = [];
    for (const entry of has)
      if (wanted.some(({ path }) => path === entry.path) && (await isCurrent(entry))) kept.push(entry);
    const gone = has.filter((entry) => !kept.includes(entry));
    const missing = wanted.filter(({ path }) => !kept.some((entry) => entry.path === path));
    const added = await placeAll(missing, instanceId(guest.uuid));
    if (gone.length + added.entries.length === 0) return;
    const unsure = [...gone, ...added.entries].map((entry): Entry => ({ ...entry, unsure: true }));
    await writeList(files, [...kept, ...unsure]);
    await runSteps(files, pid, [...gone.flatMap(({ undo }) => undo), ...added.steps]);
    await writeList(files, [...kept, ...added.entries]);
  });
}

async function runSteps(files: SandboxFiles, pid: number, steps: readonly Step[]): Promise<void> {
  // First check that each source is the same file in QEMU's namespace as on the host. It may differ if the
  // host does not propagate its mounts.
  const checks = steps.flatMap(([verb, from]): Step[] =>
    verb === 'bind' ? [['same', `/proc/${process.pid}/root`, from]] : [],
  );
  const enter = [await requireProgram('nsenter'), '--target', String(pid), '--mount'];
  const { code, stderr } = await runCommand(
    [
      ...enter,
      '/bin/sh',
      '-c',
      change_script,
      'sandbox',
      await rootOf(files),
      ...[...checks, ...steps].flat(),
      '--',
    ],
    { timeout_ms: change_timeout_ms, allow_failure: true },
  );
  if (code === 0 || (await sandboxPid(files)) === null) return;
  const message = `cannot change the files in QEMU's sandbox: ${outputTail(stderr, 2)}`;
  throw new DriverError('failed', message, 'make this change while the instance is stopped');
}

/**
 * Gives a running guest access to the paths of this record, and removes all other paths except the read-only
 * ones.
 */
export async function followRecord(files: SandboxFiles, record: GrantedGuest): Promise<void> {
  if (!dropsPrivileges(record.guest)) return;
  await change(files, record.guest, (has) => [
    ...grantsOf(record),
    ...has.filter(({ access }) => access === 'read'),
  ]);
}

/**
 * Updates the sandbox's copies of the sockets of the disk gate, the process through which QEMU replicates
 * mirrored disks. A gate that restarts may re-create its sockets, and QEMU must be able to reconnect.
 */
export async function followSockets(files: SandboxFiles, { guest, moves = {} }: GrantedGuest): Promise<void> {
  const sockets = [...guest.disks, ...Object.values(moves)].flatMap(({ mirror }): Grant[] =>
    [mirror?.socket, mirror?.flush_socket].flatMap((path) => (path ? [{ path, access: 'write' }] : [])),
  );
  if (sockets.length > 0 && dropsPrivileges(guest) && !turns.busy(files.directory))
    await change(files, guest, (has) => [...has, ...sockets]);
}

/** Removes what the sandbox of a guest that has ended left on the host. */
export async function removeSandbox(files: SandboxFiles): Promise<void> {
  if (!existsSync(listFile(files))) return;
  await chmod(files.directory, 0o700);
  // A host that crashed may have left the list incomplete.
  for (const { scratch } of await readList(files).catch(() => []))
    if (scratch !== undefined) await filesFor(scratch).rm(scratch, { recursive: true, force: true });
  await rm(pidFile(files), { force: true });
  await rm(listFile(files), { force: true });
}

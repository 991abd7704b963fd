/**
 * Freezes and kills all processes of a guest together, for the keeper (the host's supervisor process). It
 * uses a cgroup if the host has a writable hierarchy (version 2, or else version 1), and otherwise sends
 * signals to the process group. Everything is synchronous, because the keeper must fence the guests before it
 * handles the next message from the node's agent.
 *
 * The directories are `skein-<hash of the data directory>/<name>`. They are below the cgroup of the keeper's
 * systemd unit if that is delegated, and otherwise at the root of the hierarchy.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isRunning, procStat } from './proc-stat.ts';

export type FreezerKind = 'cgroup-v2' | 'cgroup-v1' | 'signals';

export interface Freezer {
  readonly kind: FreezerKind;
  /** The directory that contains this keeper's cgroups. It is an empty string if `kind` is `signals`. */
  readonly base: string;
  /**
   * If `base` is inside a systemd unit, this is the directory at the root where an earlier keeper may have
   * left cgroups.
   */
  readonly former_base?: string;
}

/**
 * The group of a guest, or of any other process that the keeper starts or adopts. `leader` is its first
 * process. It is null until that exists, and for a leftover cgroup.
 */
export interface FreezerGroup {
  readonly kind: FreezerKind;
  /** The cgroup's directory, or an empty string if `kind` is `signals`. */
  readonly dir: string;
  leader: { readonly pid: number; readonly start_ticks: number } | null;
}

const v2_roots = ['/sys/fs/cgroup', '/sys/fs/cgroup/unified'];
const v1_root = '/sys/fs/cgroup/freezer';

const baseName = (data_dir: string): string =>
  `skein-${createHash('sha256').update(data_dir).digest('hex').slice(0, 12)}`;
const v2Root = (): string | undefined => v2_roots.find((dir) => existsSync(join(dir, 'cgroup.controllers')));

/**
 * Finds a cgroup hierarchy in which this process can create groups. An unprivileged user can only use
 * signals.
 * @param unit_cgroup the cgroup that systemd has delegated to this keeper, if there is one
 */
export function detectFreezer(data_dir: string, uid: number, unit_cgroup: string | null = null): Freezer {
  const name = baseName(data_dir);
  if (uid === 0) {
    const v2 = v2Root();
    if (v2 !== undefined && unit_cgroup !== null && makeBase(join(v2, unit_cgroup, name), 'cgroup.freeze'))
      return { kind: 'cgroup-v2', base: join(v2, unit_cgroup, name), former_base: join(v2, name) };
    if (v2 !== undefined && makeBase(join(v2, name), 'cgroup.freeze'))
      return { kind: 'cgroup-v2', base: join(v2, name) };
    if (existsSync(v1_root) && makeBase(join(v1_root, name), 'freezer.state')) {
      return { kind: 'cgroup-v1', base: join(v1_root, name) };
    }
  }
  return { kind: 'signals', base: '' };
}

function makeBase(dir: string, must_have: string): boolean {
  try {
    mkdirSync(dir, { recursive: true });
  } catch (error) {
    // The hierarchy is missing or not writable, so the caller tries the next kind of freezer.
    if (['EROFS', 'EACCES', 'EPERM', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? ''))
      return false;
    throw error;
  }
  if (existsSync(join(dir, must_have))) return true;
  removeDir(dir);
  return false;
}

/** A file name that no two guests share. */
export function groupDirName(name: string): string {
  const plain = encodeURIComponent(name);
  return plain.length <= 200 ? plain : createHash('sha256').update(name).digest('hex');
}

export function createGroup(freezer: Freezer, name: string): FreezerGroup {
  if (freezer.kind === 'signals') return { kind: 'signals', dir: '', leader: null };
  const dir = join(freezer.base, groupDirName(name));
  mkdirSync(dir, { recursive: true });
  return { kind: freezer.kind, dir, leader: null };
}

/** Moves a process into the group. It must have no children yet, because they would not move with it. */
export function joinGroup(group: FreezerGroup, pid: number): void {
  if (group.kind !== 'signals') writeFileSync(join(group.dir, 'cgroup.procs'), String(pid));
}

/**
 * Older kernels, Debian 12's 6.1 among them, put the worker threads of KVM and vhost into the guest's cgroup.
 * Kernel threads never freeze, so the group would never report `frozen 1`. They run no guest code and write
 * to no disk. They must leave before each freeze: hotplug adds new ones, and the kernel does not recount when
 * one leaves a freezing group.
 */
function moveKernelThreadsOut(dir: string): void {
  for (const pid of groupMembers({ dir })) {
    if (procStat(pid)?.is_kernel_thread !== true) continue;
    try {
      writeFileSync(join(kernelThreadsGroup(dirname(dir)), 'cgroup.procs'), String(pid));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}

/**
 * Returns the cgroup to which kernel threads are moved. That is `base`, unless `base` enables a controller
 * for its children, because the kernel then allows no process in it.
 */
function kernelThreadsGroup(base: string): string {
  if (readFileSync(join(base, 'cgroup.subtree_control'), 'latin1').trim() === '') return base;
  const dir = join(base, 'kernel-threads');
  mkdirSync(dir, { recursive: true });
  return dir;
}

/**
 * Moves the kernel threads out of a guest's cgroup, so that it can be frozen. The agent calls this for an
 * older keeper that does not do so itself. Such a keeper has its groups at the root of the hierarchy.
 */
export function prepareFreeze(data_dir: string, name: string): void {
  const v2 = v2Root();
  if (v2 !== undefined) moveKernelThreadsOut(join(v2, baseName(data_dir), groupDirName(name)));
}

export function freezeGroup(group: FreezerGroup): void {
  switch (group.kind) {
    case 'cgroup-v2':
      moveKernelThreadsOut(group.dir);
      writeFileSync(join(group.dir, 'cgroup.freeze'), '1');
      return;
    case 'cgroup-v1':
      writeFileSync(join(group.dir, 'freezer.state'), 'FROZEN');
      return;
    case 'signals':
      signalLeader(group, 'SIGSTOP');
      return;
  }
}

export function thawGroup(group: FreezerGroup): void {
  switch (group.kind) {
    case 'cgroup-v2':
      writeFileSync(join(group.dir, 'cgroup.freeze'), '0');
      return;
    case 'cgroup-v1':
      writeFileSync(join(group.dir, 'freezer.state'), 'THAWED');
      return;
    case 'signals':
      signalLeader(group, 'SIGCONT');
      return;
  }
}

/** Whether the kernel confirms that no process of the group is executing. */
export function isGroupFrozen(group: FreezerGroup): boolean {
  switch (group.kind) {
    case 'cgroup-v2':
      return /^frozen 1$/m.test(readFileSync(join(group.dir, 'cgroup.events'), 'latin1'));
    case 'cgroup-v1':
      return readFileSync(join(group.dir, 'freezer.state'), 'latin1').trim() === 'FROZEN';
    case 'signals':
      return group.leader === null || everyMember(group.leader.pid, (state) => 'TtZX'.includes(state));
  }
}

/**
 * For a cgroup that was told to freeze: whether none of its threads can run its own code before it is thawed.
 * A thread that waits for a device keeps the group from reporting that it is frozen. But every sleeping
 * thread is in the kernel, which freezes it on its way out. This proves nothing about the requests that such
 * a thread waits for.
 */
export function isGroupInKernel(group: FreezerGroup): boolean {
  if (group.kind === 'signals') return false;
  const list = join(group.dir, group.kind === 'cgroup-v2' ? 'cgroup.threads' : 'tasks');
  const threads = readFileSync(list, 'latin1')
    .split('\n')
    .filter((line) => line !== '');
  return threads.every((id) => procStat(Number(id))?.state !== 'R');
}

/** Sends SIGKILL to every process of the group, even if the group is frozen. */
export function killGroup(group: FreezerGroup): void {
  switch (group.kind) {
    case 'cgroup-v2':
      if (!existsSync(group.dir)) break;
      if (existsSync(join(group.dir, 'cgroup.kill'))) writeFileSync(join(group.dir, 'cgroup.kill'), '1');
      else {
        freezeGroup(group); // No process may fork between the listing and the signals.
        for (const pid of groupMembers(group)) signal(pid, 'SIGKILL');
        thawGroup(group);
      }
      break;
    case 'cgroup-v1':
      if (!existsSync(group.dir)) break;
      freezeGroup(group);
      for (const pid of groupMembers(group)) signal(pid, 'SIGKILL');
      thawGroup(group); // In version 1, processes die only when thawed, but before they run any code.
      break;
    case 'signals':
      if (group.leader === null) break;
      for (const pid of sessionMembers(group.leader.pid)) signal(pid, 'SIGKILL');
      break;
  }
  signalLeader(group, 'SIGKILL');
}

/** Whether every process of the group has exited. A zombie is treated as exited. */
export function isGroupGone(group: FreezerGroup): boolean {
  const { leader } = group;
  if (leader !== null && isRunning(leader.pid, leader.start_ticks)) return false;
  if (group.kind === 'signals')
    return leader === null || everyMember(leader.pid, (state) => 'ZX'.includes(state));
  return groupMembers(group).every((pid) => {
    const state = procStat(pid)?.state;
    return state === undefined || state === 'Z' || state === 'X';
  });
}

/**
 * Returns true once the cgroup is removed. It stays busy briefly while the kernel cleans up killed processes.
 */
export function removeGroup(group: FreezerGroup): boolean {
  return group.kind === 'signals' || removeDir(group.dir);
}

/**
 * Kills the processes in all cgroups of this data directory, such as those that an earlier keeper left, and
 * tries to remove the cgroups. Returns how many it found.
 */
export function sweepGroups(freezer: Freezer): number {
  if (freezer.kind === 'signals') return 0;
  const { kind, base, former_base } = freezer;
  if (former_base === undefined || !existsSync(former_base)) return sweepBase(kind, base);
  const swept = sweepBase(kind, base) + sweepBase(kind, former_base);
  removeDir(former_base);
  return swept;
}

function sweepBase(kind: FreezerKind, base: string): number {
  const names = readdirSync(base, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  for (const { name } of names) {
    const group: FreezerGroup = { kind, dir: join(base, name), leader: null };
    killGroup(group);
    removeGroup(group);
  }
  return names.length;
}

/** Kills what remains in this keeper's cgroups and removes them. Returns false if one is still busy. */
export function removeFreezer(freezer: Freezer): boolean {
  if (freezer.kind === 'signals') return true;
  sweepGroups(freezer);
  return removeDir(freezer.base);
}

function groupMembers(group: Pick<FreezerGroup, 'dir'>): readonly number[] {
  if (!existsSync(group.dir)) return [];
  const text = readFileSync(join(group.dir, 'cgroup.procs'), 'latin1');
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map(Number);
}

function removeDir(dir: string): boolean {
  try {
    rmdirSync(dir);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === 'EBUSY' || code === 'ENOTEMPTY') return false;
    if (code !== 'ENOENT') throw error;
  }
  return true;
}

/**
 * Signals the leader's whole process group, unless the leader is gone or another process has reused its pid.
 */
function signalLeader(group: FreezerGroup, name: NodeJS.Signals): void {
  const { leader } = group;
  if (leader === null || procStat(leader.pid)?.start_ticks !== leader.start_ticks) return;
  signal(-leader.pid, name);
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

function everyMember(session: number, holds: (state: string) => boolean): boolean {
  return sessionMembers(session).every((pid) => {
    const stat = procStat(pid);
    return stat === null || holds(stat.state);
  });
}

/**
 * Lists the processes in the session and process group of a guest's first process. The kernel does not reuse
 * that pid while the group exists. This reads all of /proc, so it is used only on hosts without cgroups.
 */
function sessionMembers(leader_pid: number): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      const stat = procStat(pid);
      return stat !== null && stat.session === leader_pid && stat.process_group === leader_pid;
    });
}

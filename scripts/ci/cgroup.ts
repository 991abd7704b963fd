/**
 * Keeps a process and everything that it starts in a cgroup of version 1. The kernel's child times and nice
 * values miss a lab's detached daemons. A cgroup of version 2 would miss the guests, because keepers move
 * them into their own groups.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

type Controller = 'cpu' | 'cpuacct';

/**
 * Returns the directory of this process's group. It is undefined without root, or unless the controller is
 * mounted by itself. Otherwise a group that only counts CPU time would change the scheduling too.
 */
export function ownGroup(controller: Controller): string | undefined {
  const find = (pattern: string, path: string): string | undefined =>
    new RegExp(pattern, 'm').exec(readFileSync(path, 'utf8'))?.[1];
  const group = find(`^\\d+:${controller}:(.*)$`, '/proc/self/cgroup');
  const mount = find(`^\\S+ (\\S+) cgroup rw,\\S*\\b${controller}\\b`, '/proc/self/mounts');
  if (group === undefined || mount === undefined || process.getuid?.() !== 0) return undefined;
  return existsSync(join(mount, group)) ? join(mount, group) : undefined;
}

/** Ignores errors, because a measurement must never fail a test, and a process may end at any moment. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}

const membersOf = (group: string): readonly string[] =>
  readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [];

/** Removes a cgroup. Processes that are still in it are moved to `parent`. */
function removeGroup(group: string, parent: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroup(join(group, entry.name), parent);
  for (const pid of membersOf(group)) attempt(() => writeFileSync(join(parent, 'cgroup.procs'), pid));
  rmdirSync(group);
}

export interface Group {
  /** This needs the controller `cpuacct`. */
  cpuSeconds(): number | undefined;
  /** This needs the controller `cpu`. */
  lowerPriority(): void;
  killAll(): void;
  remove(): void;
}

/** Moves a process that has not started others yet into a new group, if this machine allows it. */
export function newGroup(controller: Controller, pid: number): Group | undefined {
  const parent = attempt(() => ownGroup(controller));
  const group = parent && attempt(() => mkdtempSync(join(parent, 'skein-test-')));
  if (!parent || !group) return undefined;
  const remove = (): void => attempt(() => removeGroup(group, parent));
  attempt(() => writeFileSync(join(group, 'cgroup.procs'), String(pid)));
  if (membersOf(group).length === 0) {
    remove();
    return undefined;
  }
  return {
    cpuSeconds: () => attempt(() => Number(readFileSync(join(group, 'cpuacct.usage'), 'utf8')) / 1e9),
    // This is the weight of a process whose nice value is 19.
    lowerPriority: () => attempt(() => writeFileSync(join(group, 'cpu.shares'), '15')),
    killAll() {
      for (const member of membersOf(group)) attempt(() => process.kill(Number(member), 'SIGKILL'));
    },
    remove,
  };
}

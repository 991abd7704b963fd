/**
 * Adds up the CPU time of a process and of everything that it starts, with the cgroup v1 controller
 * `cpuacct`. The child times that a parent gets from the kernel would miss a lab's detached daemons. A cgroup
 * of version 2 would miss the guests, because keepers move them into their own groups. Nothing moves a
 * process in the `cpuacct` hierarchy, which only counts.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Returns the directory of this process's `cpuacct` group. It is undefined without root, or unless `cpuacct`
 * is mounted by itself. If it were mounted together with `cpu`, a new group would change the scheduling.
 */
export function ownAccountingGroup(): string | undefined {
  const group = /^\d+:cpuacct:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  const mount = /^\S+ (\S+) cgroup rw,\S*\bcpuacct\b/m.exec(readFileSync('/proc/self/mounts', 'utf8'))?.[1];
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

/** Removes a cgroup. Processes that a test has left running are moved to `parent`. */
function removeGroup(group: string, parent: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroup(join(group, entry.name), parent);
  for (const pid of readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [])
    attempt(() => writeFileSync(join(parent, 'cgroup.procs'), pid));
  rmdirSync(group);
}

/**
 * Begins to count for a process that has not started others yet. The returned function ends the measurement,
 * and returns the CPU seconds, or undefined if this machine cannot count them.
 */
export function startCpuMeter(pid: number): () => number | undefined {
  const parent = attempt(ownAccountingGroup);
  const group = parent && attempt(() => mkdtempSync(join(parent, 'skein-test-')));
  if (!parent || !group) return () => undefined;
  const joined = attempt(() => {
    writeFileSync(join(group, 'cgroup.procs'), String(pid));
    return true;
  });
  return () => {
    const seconds = attempt(() => Number(readFileSync(join(group, 'cpuacct.usage'), 'utf8')) / 1e9);
    attempt(() => removeGroup(group, parent));
    return joined ? seconds : undefined;
  };
}

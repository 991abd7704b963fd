/**
 * Finds and signals processes through /proc. A process is identified by its PID and its start time. It
 * belongs to a simulated host of a test cluster (a lab) if it is in the host's network namespace, or if it
 * has an environment variable that all processes of the host inherit.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';

export interface ProcessId {
  readonly pid: number;
  /** The process's start time in clock ticks after the machine's boot (field 22 of /proc/PID/stat). */
  readonly start_ticks: number;
}

interface Stat extends ProcessId {
  readonly parent: number;
  readonly state: string;
}

/**
 * Returns null if the process has exited or may not be inspected. Processes can exit at any time during a
 * scan.
 */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ESRCH' || code === 'EACCES' || code === 'EPERM') return null;
    throw error;
  }
}

export function statOf(pid: number): Stat | null {
  const text = unlessGone(() => readFileSync(`/proc/${pid}/stat`, 'latin1'));
  if (text === null) return null;
  // The second field is the process name in parentheses, which may contain any character.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return { pid, state: fields[0] ?? '', parent: Number(fields[1]), start_ticks: Number(fields[19]) };
}

/**
 * Returns whether the process still runs and its PID has not been reused. A zombie does not count as running.
 */
export function isAlive(id: ProcessId): boolean {
  const stat = statOf(id.pid);
  return stat !== null && stat.start_ticks === id.start_ticks && stat.state !== 'Z' && stat.state !== 'X';
}

function allPids(): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
}

function selfAndAncestors(): ReadonlySet<number> {
  const line = new Set<number>();
  for (let stat = statOf(process.pid); stat !== null && !line.has(stat.pid); stat = statOf(stat.parent))
    line.add(stat.pid);
  return line;
}

export interface Membership {
  /** The path of the file of the host's network namespace, or null if the host has none. */
  readonly namespace_file: string | null;
  /** `NAME=value` that the host's processes inherit. */
  readonly environment: string;
}

/**
 * Returns the running processes of a host: those in its namespace, those with its environment variable, and
 * all their descendants. This process and its ancestors are never included.
 */
export function processesOf(membership: Membership): readonly ProcessId[] {
  return processesOfEach([membership])[0]!;
}

/** {@link processesOf} for several hosts, with one pass over /proc. */
export function processesOfEach(hosts: readonly Membership[]): readonly (readonly ProcessId[])[] {
  const own = selfAndAncestors();
  const living = allPids().flatMap((pid) => {
    const stat = statOf(pid);
    if (stat === null || stat.state === 'Z' || stat.state === 'X' || own.has(pid)) return [];
    const namespace = unlessGone(() => statSync(`/proc/${pid}/ns/net`).ino);
    const variables = new Set(unlessGone(() => readFileSync(`/proc/${pid}/environ`, 'utf8'))?.split('\0'));
    return [{ ...stat, namespace, variables }];
  });
  const children = Map.groupBy(living, ({ parent }) => parent);
  return hosts.map(({ namespace_file, environment }) => {
    const inode = namespace_file === null ? null : unlessGone(() => statSync(namespace_file).ino);
    const members = new Set(
      living.filter(
        ({ namespace, variables }) => (inode !== null && namespace === inode) || variables.has(environment),
      ),
    );
    // Iterating over a Set also visits the items added meanwhile, so this finds all descendants.
    for (const { pid } of members) for (const child of children.get(pid) ?? []) members.add(child);
    return living.filter((one) => members.has(one)).map(({ pid, start_ticks }) => ({ pid, start_ticks }));
  });
}

/** Sends a signal, unless the process has exited or its PID has been reused. */
export function signalProcess(id: ProcessId, signal: NodeJS.Signals): void {
  if (!isAlive(id)) return;
  try {
    process.kill(id.pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

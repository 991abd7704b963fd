/** What the kernel says about the CPUs and memory of a guest, for the checks of numa.test.ts. */
import { readdirSync, readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';

export const patience_ms = 90_000;

export const read = (path: string): string => readFileSync(path, 'latin1').trim();

export const cgroupOf = (pid: number): string => `/sys/fs/cgroup${read(`/proc/${pid}/cgroup`).slice(3)}`;

export interface Binding {
  readonly cpus: string;
  readonly mems: string;
}

/**
 * Returns the CPUs and NUMA nodes to which a process's cgroup and threads are bound. If they disagree, the
 * lists are joined with "and".
 */
export function bindingOf(pid: number): Binding {
  const threads = readdirSync(`/proc/${pid}/task`).flatMap((thread) => {
    try {
      return [read(`/proc/${pid}/task/${thread}/status`)];
    } catch {
      return [];
    }
  });
  const lists = (file: string, field: string): string => {
    const of_threads = threads.map((status) => new RegExp(`^${field}:\\s*(\\S+)`, 'm').exec(status)?.[1]);
    return [...new Set([read(`${cgroupOf(pid)}/${file}`), ...of_threads])].join(' and ');
  };
  return {
    cpus: lists('cpuset.cpus.effective', 'Cpus_allowed_list'),
    mems: lists('cpuset.mems.effective', 'Mems_allowed_list'),
  };
}

export async function becomesBound(
  pid: number,
  wanted: Binding,
  poke: () => unknown = () => undefined,
): Promise<void> {
  await waitFor(`process ${pid} to have ${JSON.stringify(wanted)}`, patience_ms, async () => {
    await poke();
    return isDeepStrictEqual(bindingOf(pid), wanted);
  });
}

/**
 * Returns the page size of the process's largest mapping, which is the guest's memory, and its MiB on each
 * NUMA node.
 */
export function guestMemory(pid: number): Record<string, number> {
  const mappings = read(`/proc/${pid}/numa_maps`)
    .split('\n')
    .map((line) => {
      const page_kib = Number(/kernelpagesize_kB=(\d+)/.exec(line)?.[1] ?? 0);
      const nodes = [...line.matchAll(/ (N\d+)=(\d+)/g)].map(
        ([, node = '', pages]) => [node, (Number(pages) * page_kib) / 1024] as const,
      );
      return { page_kib, nodes, mib: nodes.reduce((sum, [, mib]) => sum + mib, 0) };
    });
  const { nodes, page_kib } = mappings.reduce((a, b) => (b.mib > a.mib ? b : a));
  return { ...Object.fromEntries(nodes), page_kib };
}

/** Prints the line that numa.test.ts looks for. Later checks still run after a failure. */
export async function check(name: string, body: () => unknown): Promise<void> {
  try {
    await body();
    console.log(`passed: ${name}`);
  } catch (error) {
    console.log(`failed: ${name}`, error);
    process.exitCode = 1;
  }
  console.log(`  after ${Math.round(process.uptime())} s`);
}

/**
 * Measures the memory and CPUs of this Linux host, for the hypervisors whose guests are ordinary processes.
 */
import { readFileSync } from 'node:fs';
import {
  countSockets,
  freeHugeMib,
  hugeMounts,
  knownCpuTopology,
  numaMemory,
  unreservedHugeMib,
} from '../process/cpu-topology.ts';
import { steadyMs } from '../process/steady-clock.ts';
import type { HostResources, HugePages, NumaResources } from './types.ts';

type Cpus = Pick<HostResources, 'cpus' | 'topology'>;

/** The host's CPU count and topology. They are read only once, because that takes several files per CPU. */
let known_cpus: Cpus | undefined;

function readCpus(): Cpus {
  const { cores, online } = knownCpuTopology();
  return {
    cpus: cores.flatMap(({ cpus }) => cpus).length,
    topology: {
      threads_per_core: Math.max(...cores.map(({ cpus }) => cpus.length)),
      numa_nodes: new Set(cores.map(({ numa }) => numa)).size,
      sockets: countSockets(online),
    },
  };
}

function readNuma(): readonly NumaResources[] {
  return [...Map.groupBy(knownCpuTopology().cores, ({ numa }) => numa)].map(([id, cores]) => {
    const { total, free } = numaMemory(id);
    const cpus = cores.flatMap((core) => core.cpus).length;
    return { id, cpus, total_mib: total, free_mib: free, free_huge_mib: freeHugeMib(id) };
  });
}

/**
 * How long the list of huge page mounts is cached. A host with many guests has a long mount table, which is
 * too costly to read for every report.
 */
const mounts_age_ms = 30_000;
let known_mounts: { readonly at_ms: number; readonly mounts: ReturnType<typeof hugeMounts> } | undefined;

function readHugePages(): readonly HugePages[] {
  if (known_mounts === undefined || steadyMs() - known_mounts.at_ms > mounts_age_ms)
    known_mounts = { at_ms: steadyMs(), mounts: hugeMounts() };
  return [...Map.groupBy(known_mounts.mounts, ({ page_kib }) => page_kib)].map(([page_kib, mounts]) => ({
    paths: mounts.map(({ path }) => path),
    free_mib: unreservedHugeMib(page_kib),
  }));
}

export async function linuxResources(): Promise<HostResources> {
  known_cpus ??= readCpus();
  const huge_pages = readHugePages();
  // Synchronous, so that a lease renewal never waits for a thread pool that hanging storage has used up.
  const text = readFileSync('/proc/meminfo', 'latin1');
  const mib = (name: string): number =>
    Math.floor(Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(text)?.[1] ?? 0) / 1024);
  return {
    total_memory_mib: mib('MemTotal'),
    free_memory_mib: mib('MemAvailable'),
    ...known_cpus,
    ...(huge_pages.length > 0 && { huge_pages }),
    ...((known_cpus.topology?.numa_nodes ?? 1) > 1 && {
      numa: readNuma(),
      hugetlbfs: hugeMounts().map(({ path }) => path),
    }),
  };
}

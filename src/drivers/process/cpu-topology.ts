/**
 * Reads this host's CPU topology and NUMA memory from the kernel: which CPUs share a core (SMT siblings), and
 * which cores share a NUMA node.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CpuSet, parseCpuList, showCpuList } from '../../config/hypervisors/cpu-mask.ts';
import { DriverError } from '../types.ts';

export interface CpuCore {
  /** The logical CPUs (threads) of the core. */
  readonly cpus: CpuSet;
  readonly numa: number;
}

export interface CpuTopology {
  /** All CPUs that are online. */
  readonly online: CpuSet;
  /**
   * The cores that this process may use. CPUs that are withheld from it, by `CPUAffinity=` in its unit or by
   * `isolcpus`, are not given to guests.
   */
  readonly cores: readonly CpuCore[];
}

function cpuList(text: string, where: string): CpuSet {
  const cpus = text.trim() === '' ? [] : parseCpuList(text);
  if (cpus === null) throw new DriverError('failed', `${where}: expected a list of CPUs, found "${text}"`);
  return cpus;
}

/** Reads a list of CPUs from a file. Returns null if the file does not exist, as in some containers. */
const listIn = (path: string): CpuSet | null =>
  existsSync(path) ? cpuList(readFileSync(path, 'latin1').trim(), path) : null;

/** The list of CPUs that a process or thread may run on, from its `/proc/…/status`. */
export function allowedCpus(status: string): CpuSet {
  return cpuList(/^Cpus_allowed_list:\s*(.*)$/m.exec(status)?.[1] ?? '', 'Cpus_allowed_list');
}

/**
 * @param sys The system directory of sysfs.
 * @param allowed The CPUs that this process may use.
 */
export function readCpuTopology(
  sys = '/sys/devices/system',
  allowed: CpuSet = allowedCpus(readFileSync('/proc/self/status', 'latin1')),
): CpuTopology {
  const numa = new Map<number, number>();
  for (const node of numaNodes(sys))
    for (const cpu of listIn(join(sys, 'node', `node${node}`, 'cpulist')) ?? []) numa.set(cpu, node);
  const online = listIn(join(sys, 'cpu', 'online')) ?? allowed;
  const usable = new Set(online.filter((cpu) => allowed.includes(cpu)));
  const cores = new Map<string, CpuCore>();
  for (const cpu of usable) {
    const siblings = listIn(join(sys, 'cpu', `cpu${cpu}`, 'topology', 'thread_siblings_list')) ?? [cpu];
    const cpus = siblings.filter((sibling) => usable.has(sibling));
    cores.set(showCpuList(cpus), { cpus, numa: numa.get(cpu) ?? 0 });
  }
  return { online, cores: [...cores.values()] };
}

/** Returns the number of sockets that these CPUs are in, or 1 if the kernel does not report that. */
export function countSockets(cpus: CpuSet, sys = '/sys/devices/system'): number {
  const paths = cpus.map((cpu) => join(sys, 'cpu', `cpu${cpu}`, 'topology', 'physical_package_id'));
  return Math.max(1, new Set(paths.filter(existsSync).map((path) => readFileSync(path, 'latin1'))).size);
}

function numaNodes(sys: string): readonly number[] {
  const directory = join(sys, 'node');
  // A kernel without NUMA support has no such directory.
  if (!existsSync(directory)) return [];
  return readdirSync(directory).flatMap((name) => (/^node\d+$/.test(name) ? [Number(name.slice(4))] : []));
}

/**
 * Returns the total and the available memory of a NUMA node in MiB. Available memory is free memory and
 * reclaimable caches.
 */
export function numaMemory(
  node: number,
  sys = '/sys/devices/system',
): { readonly total: number; readonly free: number } {
  const path = join(sys, 'node', `node${node}`, 'meminfo');
  if (!existsSync(path)) return { total: Number.POSITIVE_INFINITY, free: Number.POSITIVE_INFINITY };
  const text = readFileSync(path, 'latin1');
  const kib = (name: string): number => Number(new RegExp(`${name}:\\s+(\\d+) kB`).exec(text)?.[1] ?? 0);
  const cached = kib('FilePages') - kib('Shmem') + kib('SReclaimable');
  return {
    total: Math.floor(kib('MemTotal') / 1024),
    free: Math.floor((kib('MemFree') + Math.max(0, cached)) / 1024),
  };
}

/**
 * MiB in the free huge pages of a NUMA node.
 * @param page_kib only pages of this size count; by default all do
 */
export function freeHugeMib(node: number, page_kib?: number, sys = '/sys/devices/system'): number {
  const directory = join(sys, 'node', `node${node}`, 'hugepages');
  let free_kib = 0;
  for (const name of existsSync(directory) ? readdirSync(directory) : []) {
    const size_kib = Number(/\d+/.exec(name)?.[0]);
    if (size_kib === (page_kib ?? size_kib))
      free_kib += size_kib * Number(readFileSync(join(directory, name, 'free_hugepages'), 'latin1'));
  }
  return Math.floor(free_kib / 1024);
}

/**
 * MiB in huge pages of one size that a new process can have, including those that the kernel may add on
 * demand.
 */
export function unreservedHugeMib(page_kib: number, root = '/sys/kernel/mm/hugepages'): number {
  function pages(name: string): number {
    const path = join(root, `hugepages-${page_kib}kB`, `${name}_hugepages`);
    return existsSync(path) ? Number(readFileSync(path, 'latin1')) : 0;
  }
  const on_demand = Math.max(0, pages('nr_overcommit') - pages('surplus'));
  return Math.floor(((pages('free') - pages('resv') + on_demand) * page_kib) / 1024);
}

/** Where hugetlbfs is mounted, and with which size of pages. */
export function hugeMounts(
  mounts = readFileSync('/proc/self/mounts', 'utf8'),
): readonly { readonly path: string; readonly page_kib: number }[] {
  return [...mounts.matchAll(/^\S+ (\S+) hugetlbfs \S*pagesize=(\d+)([KM])/gm)].map(
    ([, path = '', size, unit]) => ({
      path,
      page_kib: Number(size) * (unit === 'M' ? 1024 : 1),
    }),
  );
}

/** The NUMA nodes that these CPUs are in, in ascending order. */
export function numaNodesOf({ cores }: CpuTopology, cpus: CpuSet): readonly number[] {
  const used = cores.filter((core) => core.cpus.some((cpu) => cpus.includes(cpu)));
  return [...new Set(used.map(({ numa }) => numa))].sort((a, b) => a - b);
}

let first_topology: CpuTopology | undefined;

/**
 * Returns the topology as it was first read, for reports. It is cached, because reading it takes several
 * files per CPU.
 */
export function knownCpuTopology(): CpuTopology {
  first_topology ??= readCpuTopology();
  return first_topology;
}

/**
 * Pins the guests of this host to CPUs, either by their `cpu_mask` or, for "exclusive" guests, to whole cores
 * that no other guest runs on (`cpu-plan.ts`). No assignment is stored. An exclusive guest owns the CPUs to
 * which its process is pinned, so the assignment survives a restart of the agent and ends with the guest. A
 * guest is pinned before its CPUs run, and other guests have been moved off its cores by then. Thread
 * affinity does the pinning on every host. A cpuset also enforces it where the supervisor process that starts
 * guests provides one.
 */

import {
  type CpuSet,
  cpuMaskProblem,
  parseCpuMask,
  showCpuList,
} from '../../../../config/hypervisors/cpu-mask.ts';
import { createTurns } from '../../../../runtime/turns.ts';
import {
  type CpuTopology,
  freeHugeMib,
  knownCpuTopology,
  numaMemory,
  numaNodesOf,
  readCpuTopology,
} from '../../../process/cpu-topology.ts';
import { requireProgram } from '../../../process/program-path.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import type { Cpuset } from '../../../process/types.ts';
import { DriverError } from '../../../types.ts';
import type { Assignment, GuestSpec } from '../../types.ts';
import { bindThreads, cpusOfProcess, type ThreadBinding } from './bind-threads.ts';
import { type CpuGuest, type NumaMemory, type OwnCpus, planCpus } from './cpu-plan.ts';
import { hugePageKib, unallocatedMib } from './exclusive-memory.ts';
import { setCpusetCpus } from './guest-cpuset.ts';

export type BoundGuest = Pick<
  GuestSpec,
  'name' | 'vcpus' | 'memory_mib' | 'hvparams' | 'exclusive' | 'exclusive_memory'
>;

export interface CpuBindingOptions {
  /** Returns every guest that has a process on this host. */
  readonly running: () => Promise<readonly { readonly pid: number; readonly guest: BoundGuest }[]>;
  readonly onWarning: (text: string) => void;
  readonly topology?: () => CpuTopology;
}

export interface CpuBinding {
  /**
   * Chooses CPUs for a guest that is about to start, and reserves them until {@link unclaim}.
   * @returns the prefix for the guest's command line, and its initial cpuset
   * @throws DriverError if this host cannot give the guest the CPUs that it needs
   */
  claim(guest: BoundGuest): Promise<{ readonly prefix: readonly string[]; readonly cpuset: Cpuset }>;
  /** Ends the reservation. Call it when the guest has been pinned, or when its start has failed. */
  unclaim(name: string): void;
  /**
   * Pins all guests. Call it before this guest's CPUs run.
   * @throws DriverError if this guest did not get the CPUs that it needs
   */
  bind(guest: BoundGuest): Promise<void>;
  /**
   * Call it whenever the guests have been listed. If a guest has started or ended, all guests are pinned
   * again in the background.
   */
  follow(processes: readonly { readonly pid: number }[]): void;
}

const retry_ms = 60_000;
const queue = 'all guests';

/** @throws DriverError when `cpu_mask` names a CPU that this host does not have */
export function checkNamedCpus(hvparams: BoundGuest['hvparams'], { online }: CpuTopology): void {
  const named = maskOf({ hvparams }).flatMap((entry) => (entry === 'all' ? [] : entry));
  const missing = [...new Set(named)].filter((cpu) => !online.includes(cpu)).sort((a, b) => a - b);
  if (missing.length === 0) return;
  const problem = `this host has no CPU ${showCpuList(missing)}; its CPUs are ${showCpuList(online)}`;
  throw new DriverError('invalid', `hypervisor parameter cpu_mask="${hvparams['cpu_mask']}": ${problem}`);
}

function maskOf({ hvparams }: Pick<BoundGuest, 'hvparams'>): readonly (CpuSet | 'all')[] {
  return parseCpuMask(String(hvparams['cpu_mask'] || 'all')) ?? ['all'];
}

/** Where a guest may run by its `cpu_mask`. */
function allowedBy(guest: BoundGuest, { online, cores }: CpuTopology): ThreadBinding {
  const everywhere = cores.flatMap(({ cpus }) => cpus).sort((a, b) => a - b);
  const entries = maskOf(guest).map((entry) => {
    const cpus = entry === 'all' ? everywhere : entry.filter((cpu) => online.includes(cpu));
    // If none of the mask's CPUs is online, allow all CPUs. The kernel does the same when the last CPU that a
    // process may use is switched off.
    return cpus.length === 0 ? everywhere : cpus;
  });
  return entries.length === 1 ? { all: entries[0]!, vcpus: [] } : { all: everywhere, vcpus: entries };
}

/**
 * Returns the kind of pages that a guest takes from the NUMA nodes of its cores, or undefined if its memory
 * may be on any NUMA node.
 */
function boundMemory(guest: BoundGuest, { cores }: CpuTopology): Assignment['memory'] {
  if (guest.exclusive === undefined) return undefined;
  const pages = hugePageKib(guest.hvparams) > 0 ? 'huge' : guest.exclusive_memory && 'normal';
  if (pages === undefined || guest.exclusive === 'numa') return pages;
  // An instance that fits into no single NUMA node can no longer be configured, but an existing one must
  // still start.
  const is_too_large = [...Map.groupBy(cores, ({ numa }) => numa)].every(
    ([numa, own]) =>
      own.flatMap(({ cpus }) => cpus).length < guest.vcpus || numaMemory(numa).total < guest.memory_mib,
  );
  return is_too_large ? undefined : pages;
}

/**
 * Returns the CPUs and NUMA nodes that a running guest has exclusively, according to the kernel. It is
 * undefined if the guest shares its CPUs or has ended.
 */
export async function assignmentOf(pid: number, guest: BoundGuest): Promise<Assignment | undefined> {
  const cpus = guest.exclusive === undefined ? [] : await cpusOfProcess(pid);
  if (cpus.length === 0) return undefined;
  const topology = knownCpuTopology();
  const memory = boundMemory(guest, topology);
  return { cpus: showCpuList(cpus), numa_nodes: numaNodesOf(topology, cpus), ...(memory && { memory }) };
}

const cpusIn = ({ all, vcpus }: ThreadBinding): CpuSet =>
  [...new Set([all, ...vcpus].flat())].sort((a, b) => a - b);

function cpusetOf(guest: BoundGuest, binding: ThreadBinding, topology: CpuTopology): Cpuset {
  const cpus = cpusIn(binding);
  const nodes = boundMemory(guest, topology) === undefined ? [] : numaNodesOf(topology, cpus);
  return { cpus: showCpuList(cpus), mems: showCpuList(nodes.filter((node) => numaMemory(node).total > 0)) };
}

function cpuGuest(guest: BoundGuest, held: CpuSet, topology: CpuTopology): CpuGuest {
  const { name, vcpus, memory_mib, exclusive = null } = guest;
  const allowed = allowedBy(guest, topology);
  const parts = exclusive !== null && allowed.vcpus.length > 0 ? [] : [allowed.all];
  const bound = boundMemory(guest, topology) !== undefined;
  const huge_page_kib = bound ? hugePageKib(guest.hvparams) : 0;
  return {
    name,
    vcpus,
    memory_mib,
    exclusive,
    bound,
    huge_page_kib,
    masks: [...parts, ...allowed.vcpus],
    held,
  };
}

/**
 * Returns the CPUs to which a guest is pinned. An exclusive guest's mask is narrowed to its own CPUs. Any
 * other guest's mask loses the CPUs of the exclusive guests.
 */
function bindingOf(guest: BoundGuest, own: OwnCpus, topology: CpuTopology): ThreadBinding {
  const mine = own.get(guest.name);
  const given = new Set([...own.values()].flat());
  const narrow = (mask: CpuSet): CpuSet => {
    if (mine === undefined) return mask.filter((cpu) => !given.has(cpu));
    const both = mask.filter((cpu) => mine.includes(cpu));
    return both.length === 0 ? mine : both;
  };
  const { all, vcpus } = allowedBy(guest, topology);
  return { all: narrow(all), vcpus: vcpus.map(narrow) };
}

/** A guest that is being started, and the memory that it has yet to allocate. */
type Starting = CpuGuest & { readonly unallocated_mib: number };

/**
 * Returns a function that gives the memory of a NUMA node. Its free memory excludes what other starting
 * guests are about to allocate.
 */
function memoryBeside(starting: readonly Starting[], topology: CpuTopology): NumaMemory {
  return (numa, { name, huge_page_kib }) => {
    const { total, free } = numaMemory(numa);
    const promised_mib = starting
      .filter((other) => other.name !== name && other.bound && other.huge_page_kib === huge_page_kib)
      .filter(({ held }) => numaNodesOf(topology, held).includes(numa))
      .reduce((sum, { unallocated_mib }) => sum + unallocated_mib, 0);
    return {
      total,
      free: Math.max(0, (huge_page_kib ? freeHugeMib(numa, huge_page_kib) : free) - promised_mib),
    };
  };
}

export function createCpuBinding({
  running,
  onWarning,
  topology: topologyNow = readCpuTopology,
}: CpuBindingOptions): CpuBinding {
  const turns = createTurns();
  /** The guests that are being started, with the CPUs reserved for each. */
  const claims = new Map<string, { readonly guest: BoundGuest; readonly held: CpuSet }>();
  /** The pinning that was last applied to all threads of each process, by PID. */
  let bound = new Map<number, string>();
  let followed = '';
  let retry_at_ms = Number.POSITIVE_INFINITY;

  async function plan(
    topology: CpuTopology,
    guests: Awaited<ReturnType<CpuBindingOptions['running']>>,
  ): Promise<OwnCpus> {
    const starting: Starting[] = [];
    for (const [name, { guest, held }] of claims) {
      const pid = guests.find((one) => one.guest.name === name)?.pid;
      starting.push({
        ...cpuGuest(guest, held, topology),
        unallocated_mib: await unallocatedMib(guest, pid),
      });
    }
    const here: CpuGuest[] = [...starting];
    for (const { guest, pid } of guests) {
      if (starting.some(({ name }) => name === guest.name)) continue;
      const held = guest.exclusive === undefined ? [] : await cpusOfProcess(pid);
      here.push(cpuGuest(guest, held, topology));
    }
    const own = planCpus(topology, here, memoryBeside(starting, topology));
    for (const [name, { guest }] of claims) claims.set(name, { guest, held: own.get(name) ?? [] });
    return own;
  }

  /** Pins all guests. Resolves with the errors of the guests that could not be pinned, by guest name. */
  function bindAll(): Promise<ReadonlyMap<string, unknown>> {
    return turns.take(queue, async () => {
      const topology = topologyNow();
      const guests = await running();
      const own = await plan(topology, guests);
      const failed = new Map<string, unknown>();
      const now: typeof bound = new Map();
      for (const { guest, pid } of guests) {
        const binding = bindingOf(guest, own, topology);
        const text = [binding.all, ...binding.vcpus].map(showCpuList).join(':');
        try {
          if (bound.get(pid) !== text) {
            // Change the cpuset before the threads' affinity, because the kernel allows no affinity outside
            // the cpuset.
            await setCpusetCpus(pid, cpusIn(binding));
            await bindThreads(pid, binding, topology.online);
          }
          // A starting guest may not have entered its cgroup or run `taskset` yet.
          if (!claims.has(guest.name)) now.set(pid, text);
        } catch (error) {
          failed.set(guest.name, error);
        }
      }
      bound = now;
      return failed;
    });
  }

  async function bindLater(): Promise<void> {
    try {
      const failed = await bindAll();
      for (const [name, error] of failed) onWarning(`cannot pin ${name} to its CPUs: ${String(error)}`);
      if (failed.size === 0) return;
    } catch (error) {
      onWarning(`cannot pin guests to their CPUs: ${String(error)}`);
    }
    retry_at_ms = steadyMs() + retry_ms;
  }

  return {
    claim: (guest) =>
      turns.take(queue, async () => {
        const topology = topologyNow();
        const problem = cpuMaskProblem(guest.hvparams['cpu_mask'], guest.vcpus);
        if (problem !== null) throw new DriverError('invalid', `hypervisor parameter ${problem}`);
        checkNamedCpus(guest.hvparams, topology);
        claims.set(guest.name, { guest, held: [] });
        try {
          const own = await plan(topology, await running());
          const binding = bindingOf(guest, own, topology);
          const { all } = binding;
          const cpuset = cpusetOf(guest, binding, topology);
          const everywhere = topology.cores.flatMap(({ cpus }) => cpus);
          if (everywhere.length === all.length && everywhere.every((cpu) => all.includes(cpu)))
            return { prefix: [], cpuset };
          return { prefix: [await requireProgram('taskset'), '-c', showCpuList(all)], cpuset };
        } catch (error) {
          claims.delete(guest.name);
          throw error;
        }
      }),

    unclaim: (name) => void claims.delete(name),

    async bind({ name, exclusive }) {
      const failed = await bindAll();
      // A failure to pin another guest matters only if this guest is exclusive, because the other guest may
      // still run on its cores.
      const [error] = failed.has(name) ? [failed.get(name)] : exclusive === undefined ? [] : failed.values();
      if (error !== undefined) throw error;
    },

    follow(processes) {
      const now = processes.map(({ pid }) => pid).join();
      if (now === followed && steadyMs() < retry_at_ms) return;
      followed = now;
      retry_at_ms = Number.POSITIVE_INFINITY;
      void bindLater();
    },
  };
}

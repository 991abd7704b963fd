/**
 * Pins the threads of a QEMU process to CPUs with `taskset`, and repeats that until the kernel reports all of
 * them as pinned.
 */
import { readdir, readFile } from 'node:fs/promises';
import { type CpuSet, showCpuList } from '../../../../config/hypervisors/cpu-mask.ts';
import { allowedCpus } from '../../../process/cpu-topology.ts';
import { requireProgram } from '../../../process/program-path.ts';
import { runCommand } from '../../../process/run-command.ts';
import { DriverError } from '../../../types.ts';

export interface ThreadBinding {
  readonly all: CpuSet;
  /** The CPUs of each vCPU, by its index. It is empty unless the vCPUs are pinned separately. */
  readonly vcpus: readonly CpuSet[];
}

const taskset_timeout_ms = 5_000;
/**
 * Several attempts may be needed, because a thread that is not pinned yet can create new threads, which only
 * the next attempt finds.
 */
const max_attempts = 5;

/**
 * Resolves with null if the file does not exist, as happens in /proc and in cgroups when a process has ended.
 */
export async function ifThere<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read;
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}

/** Returns the CPUs on which a process may run, or an empty list if it has ended. */
export async function cpusOfProcess(pid: number): Promise<CpuSet> {
  const status = await ifThere(readFile(`/proc/${pid}/status`, 'latin1'));
  return status === null ? [] : allowedCpus(status);
}

interface WrongThread {
  readonly thread: string;
  readonly now: string;
  readonly wanted: string;
}

async function wrongThreads(
  pid: number,
  { all, vcpus }: ThreadBinding,
  online: CpuSet,
): Promise<readonly WrongThread[]> {
  const wrong: WrongThread[] = [];
  for (const thread of (await ifThere(readdir(`/proc/${pid}/task`))) ?? []) {
    const status = await ifThere(readFile(`/proc/${pid}/task/${thread}/status`, 'latin1'));
    if (status === null) continue;
    // QEMU names the threads of virtual CPUs `CPU 0/KVM` (debug-threads=on).
    const vcpu = /^Name:\s+CPU (\d+)\//.exec(status)?.[1];
    const wanted = showCpuList(vcpus[Number(vcpu)] ?? all);
    // The kernel also lists CPUs that are switched off.
    const now = showCpuList(allowedCpus(status).filter((cpu) => online.includes(cpu)));
    if (now !== wanted) wrong.push({ thread, now, wanted });
  }
  return wrong;
}

/** Resolves when each thread is bound, or the process has ended. @param online CPUs that are switched on */
export async function bindThreads(pid: number, binding: ThreadBinding, online: CpuSet): Promise<void> {
  let last_error = '';
  for (let attempt = 0; ; attempt++) {
    const wrong = await wrongThreads(pid, binding, online);
    const [first] = wrong;
    if (first === undefined) return;
    if (attempt === max_attempts) {
      const text = `thread ${first.thread} of process ${pid} cannot be pinned to CPUs ${first.wanted}; it is on CPUs ${first.now}`;
      const hint = 'check whether a cpuset cgroup excludes these CPUs';
      throw new DriverError('failed', last_error === '' ? text : `${text}: ${last_error}`, hint);
    }
    const taskset = await requireProgram('taskset');
    const calls =
      binding.vcpus.length === 0
        ? [['-a', '-c', '-p', first.wanted, `${pid}`]]
        : wrong.map(({ thread, wanted }) => ['-c', '-p', wanted, thread]);
    for (const call of calls) {
      // A failure is ignored here, because threads can end at any time. The next attempt checks the result.
      const options = { timeout_ms: taskset_timeout_ms, allow_failure: true };
      last_error = (await runCommand([taskset, ...call], options)).stderr.trim();
    }
  }
}

/**
 * Checks whether dom0 has finished the disk requests of a paused Xen domain. Pausing a domain stops only its
 * CPUs, not its pending I/O.
 */
import { readdir, readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runTool } from './xl.ts';

const backends = '/sys/bus/xen-backend/devices';
/** How long to wait for late requests. It is longer than Xen can delay a notification to a disk backend. */
const settle_ms = 20;

const read = async (path: string): Promise<string> => (await readFile(path, 'latin1')).trim();

/** The sysfs directory of the device behind a backend. */
async function deviceOf(backend: string): Promise<string> {
  const numbers = (await read(`${backend}/physical_device`)).split(':');
  return await realpath(`/sys/dev/block/${numbers.map((hex) => Number.parseInt(hex, 16)).join(':')}`);
}

/**
 * Returns whether all backend threads of domain `id` are idle. A backend has a kernel thread for each queue,
 * named like `7.xvda-0`, which is in interruptible sleep (state S) when it has no work.
 */
async function threadsSleep(id: number): Promise<boolean> {
  const busy = new RegExp(`^\\d+ \\(${id}\\..*\\) [^S] `);
  const kernel_threads = (await read('/proc/2/task/2/children')).split(' ');
  const stats = await Promise.all(kernel_threads.map((pid) => read(`/proc/${pid}/stat`).catch(() => '')));
  return !stats.some((stat) => busy.test(stat));
}

async function isIdle(device: string): Promise<boolean> {
  // Without statistics, the kernel does not count requests in flight.
  if ((await read(`${device}/queue/iostats`).catch(() => '1')) === '0' && !basename(device).startsWith('dm-'))
    return false;
  return /^0\s+0$/.test(await read(`${device}/inflight`));
}

/**
 * Reads one block, to check that the device responds. A device that is suspended or has lost its paths queues
 * requests without counting them, and would block this read.
 */
async function probe(device: string): Promise<void> {
  if (basename(device).startsWith('loop')) return;
  const input = `if=/dev/${basename(device).replaceAll('!', '/')}`;
  await runTool(['dd', input, 'of=/dev/null', 'iflag=direct', 'bs=4096', 'count=1']);
}

/** True if no request of the paused domain `id` is waiting or in flight. */
export async function isDrained(id: number): Promise<boolean> {
  const own = (await readdir(backends)).filter((name) => name.startsWith(`vbd-${id}-`));
  const dirs = own.map((name) => `${backends}/${name}`);
  const devices = await Promise.all(dirs.map(deviceOf));
  const counters = ['wr_req', 'f_req', 'ds_req'].flatMap((name) =>
    dirs.map((dir) => `${dir}/statistics/${name}`),
  );
  const taken = async (): Promise<string> => (await Promise.all(counters.map(read))).join();

  const before = await taken();
  await Promise.all([sleep(settle_ms), ...devices.map(probe)]);
  if (!(await threadsSleep(id))) return false;
  if ((await Promise.all(devices.map(isIdle))).includes(false)) return false;
  // Check again. A thread that was asleep only because its queue was full is awake by now, or has taken more
  // requests.
  return (await threadsSleep(id)) && (await taken()) === before;
}

/**
 * Finds the I/O requests that a QEMU has pending on files and devices. It asks the kernel, because QEMU may
 * not answer, and because QEMU does not report which replica a request waits for. The secondary replica is
 * behind a socket, so its requests never show up here.
 */
import { readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { readThreads, type Thread } from '../../../process/threads.ts';

/** Positions in a block device's `stat` file. */
const [reads_done, writes_done, in_flight] = [0, 4, 8];
/**
 * The first argument of a system call is taken for a file descriptor up to this value. A larger value is an
 * address.
 */
const highest_descriptor = 0xffff;

/**
 * Returns '' if `get` throws. Threads can end at any time, and not every kernel has the same files in /proc
 * and /sys.
 */
function orEmpty(get: () => string): string {
  try {
    return get();
  } catch {
    return '';
  }
}

const read = (path: string): string => orEmpty(() => readFileSync(path, 'latin1').trim());
const isVolume = (path: string): boolean => path.startsWith('/dev/');
const countersOf = (device: string): readonly number[] => read(`${device}/stat`).split(/\s+/).map(Number);

interface Replica {
  /** The base names that the link /proc/PID/fd/N may have for this replica. */
  readonly names: readonly string[];
  /** The directory of its block device in /sys. Btrfs, ZFS and FUSE have none. */
  readonly device: string;
}

function replicaAt(pid: number, path: string): Replica {
  if (isVolume(path)) {
    const name = basename(orEmpty(() => realpathSync(path)));
    return { names: [basename(path), name].filter(Boolean), device: `/sys/class/block/${name}` };
  }
  // Do not resolve the path, because following its symbolic links could hang. Find the mount through QEMU's
  // open file descriptor instead.
  const name = basename(path);
  const isReplica = (fd: string): boolean =>
    basename(orEmpty(() => readlinkSync(`/proc/${pid}/fd/${fd}`))) === name;
  const descriptor = orEmpty(() => readdirSync(`/proc/${pid}/fd`).find(isReplica) ?? '');
  const id = /^mnt_id:\s*(\d+)/m.exec(read(`/proc/${pid}/fdinfo/${descriptor}`))?.[1];
  const mounts = [pid, 'self'].flatMap((owner) => read(`/proc/${owner}/mountinfo`).split('\n'));
  const number = mounts.find((line) => line.startsWith(`${id} `))?.split(' ')[2];
  return { names: [name], device: `/sys/dev/block/${number}` };
}

function requestOf(
  pid: number,
  thread: Thread,
  replicas: () => readonly Replica[],
  is_async: boolean,
): string | null {
  if (thread.state !== 'D' && thread.state !== 'S') return null;
  const task = `/proc/${pid}/task/${thread.id}`;
  const call = read(`${task}/syscall`);
  const descriptor = Number(call.split(' ')[1]);
  const file =
    descriptor <= highest_descriptor ? orEmpty(() => readlinkSync(`${task}/fd/${descriptor}`)) : '';
  // The system calls of asynchronous I/O do not name the file, and some kernels do not show a thread's system
  // call at all.
  const is_unnamed = thread.state === 'D' && (is_async || call === '');
  if (!is_unnamed && !file.startsWith('/')) return null;
  const awaited = replicas().filter(({ names }) => is_unnamed || names.includes(basename(file)));
  if (awaited.length === 0) return null;
  // The text includes the device's progress, because a sync may take arbitrarily long on a healthy device
  // that keeps writing. If the device has no counters, each wake-up of the thread counts as progress.
  const progress = awaited.map(
    ({ device }) => countersOf(device)[writes_done] || /^voluntary.*/m.exec(read(`${task}/status`))?.[0],
  );
  return [thread.id, call, read(`${task}/io`), ...progress].join(' ');
}

/**
 * Finds a pending request in the counters of the replica's device. An asynchronous request that has reached
 * its device is visible only there, because no thread waits for it.
 */
function requestIn({ device }: Replica): string | null {
  const counters = countersOf(device);
  const is_pending = counters[in_flight] || read(`${device}/dm/suspended`) === '1';
  return is_pending ? [device, counters[reads_done], counters[writes_done]].join(' ') : null;
}

/**
 * Returns an identifying text for each pending request. The text stays the same until the request ends or its
 * storage makes progress.
 * @param is_async Whether QEMU uses Linux AIO or io_uring.
 */
export function pendingRequests(pid: number, paths: readonly string[], is_async: boolean): readonly string[] {
  let found: readonly Replica[] | undefined;
  const replicas = (): readonly Replica[] => (found ??= paths.map((path) => replicaAt(pid, path)));
  return [
    ...readThreads(pid).map((thread) => requestOf(pid, thread, replicas, is_async)),
    ...(is_async ? replicas().map(requestIn) : []),
  ].filter((text) => text !== null);
}

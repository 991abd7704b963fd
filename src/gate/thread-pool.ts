/**
 * Counts the threads of libuv's pool that disks use. A disk that gets none uses its NBD export instead, so that hung
 * disks never delay another one.
 */

/** libuv has four threads by default. One is left for the gate's other work. */
let free_threads = Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) - 1;

export function takeThreads(count: number): boolean {
  if (free_threads < count) return false;
  free_threads -= count;
  return true;
}

export function returnThreads(count: number): void {
  free_threads += count;
}

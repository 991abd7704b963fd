/** Counts the threads of libuv's pool that disks use, so that hung disks cannot occupy all of them. */

/** libuv has four threads by default. One is left for the process's other work. */
let free_threads = Number(process.env['UV_THREADPOOL_SIZE'] ?? 4) - 1;

/** Reserves a thread. Returns false if none is free. */
export function takeThread(): boolean {
  if (free_threads <= 0) return false;
  free_threads -= 1;
  return true;
}

export function returnThread(): void {
  free_threads += 1;
}

/** Tells the process that a disk's data is passing through it, so that it can adapt its garbage collector. */

const least_bytes = 256 << 10;
let listener: (() => void) | undefined;

export function onBulkData(given: () => void): void {
  listener = given;
}

export function noteData(bytes: number): void {
  if (bytes >= least_bytes) listener?.();
}

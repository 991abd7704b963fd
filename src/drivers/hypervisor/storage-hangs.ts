/**
 * The rules for a mirrored guest whose own host's storage does not answer (docs/internals/hung-primary.md).
 */

/** A guest is reported when its storage has `stalled`, and is restarted elsewhere when that is `hung`. */
export type StorageHang = 'stalled' | 'hung';

const stalled_ms = 15_000;
/**
 * It outlasts a SCSI or NVMe timeout with its reset, and the minute for which a full thin pool queues writes.
 */
export const hung_ms = 120_000;

/** @param waited_ms how long a request has waited while its storage made no progress */
export function storageHang(waited_ms: number): StorageHang | undefined {
  if (waited_ms >= hung_ms) return 'hung';
  return waited_ms >= stalled_ms ? 'stalled' : undefined;
}

export interface StuckProcess {
  /** Removes its network interfaces, which the kernel would keep serving. */
  disconnect(): Promise<void>;
  /**
   * Has the keeper hold it. Otherwise the watchdog would reset the host for its sake when the lease next
   * expires.
   */
  hold(): Promise<void>;
}

/** Call it for a killed process that cannot exit. It is safe to repeat. */
export async function isolate(process: StuckProcess): Promise<void> {
  await process.disconnect();
  await process.hold();
}

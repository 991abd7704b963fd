/**
 * The rules for a guest whose storage does not answer (docs/internals/hung-storage.md).
 */

/**
 * `stalled` means that a request has waited long enough for the guest to be reported. `hung` means that a
 * mirrored guest is restarted on another node. `failing` means that writes make no progress because they
 * all end in errors; a mirrored disk never has that state.
 */
export type StorageHang = 'stalled' | 'hung' | 'failing';

const stalled_ms = 15_000;
/**
 * The wait after which storage counts as hung. It is longer than a SCSI or NVMe timeout with its reset, and
 * than the minute for which a full thin pool queues writes.
 */
export const hung_ms = 120_000;

/** @param waited_ms how long a request has waited while its storage made no progress */
export function storageHang(waited_ms: number): StorageHang | undefined {
  if (waited_ms >= hung_ms) return 'hung';
  return waited_ms >= stalled_ms ? 'stalled' : undefined;
}

export interface StuckProcess {
  /** Removes the guest's network interfaces, which the kernel would otherwise keep serving. */
  disconnect(): Promise<void>;
  /**
   * Makes the keeper, the host's supervisor process, freeze the guest's process. Otherwise that process would
   * count as a guest that may still run, and the watchdog would reset the host when the node's lease next
   * expires.
   */
  hold(): Promise<void>;
}

/** Isolates a killed process that cannot exit. It is safe to repeat. */
export async function isolate(process: StuckProcess): Promise<void> {
  await process.disconnect();
  await process.hold();
}

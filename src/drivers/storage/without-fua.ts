/**
 * Keeps FUA (force unit access) writes, which must be durable when they complete, away from QEMU's drivers
 * for files and block devices.
 *
 * Since QEMU 10.0, those drivers implement FUA by a flush inside the write. QEMU skips a flush if it has
 * counted no write since the last one, and it counts this write only afterwards. The first write after a
 * flush is thus never synced. A node of the block driver `quorum` takes no FUA flag, so QEMU sends it a plain
 * write and then a flush, which is reliable. It is the only such driver that still passes on the permission
 * to punch a hole for zeros.
 */

export type BlockOptions = Readonly<Record<string, unknown>>;

/** The options of a block node whose only child is `file`. No other node may write to that child. */
export const withoutFua = (name: string, file: BlockOptions): BlockOptions => ({
  driver: 'quorum',
  'node-name': name,
  'vote-threshold': 1,
  'read-pattern': 'fifo',
  children: [file],
});

/**
 * What a Skein receiver says before it closes a disk's connection (docs/internals/deletion.md). Ganeti says
 * nothing.
 */
export const answers = {
  /** The disk is durable. This is no promise, because the receiver may still roll its instance back. */
  received: 'received\n',
  /** All disks are durable, and the receiver's Raft log has committed that it keeps the instance. */
  committed: 'committed\n',
  /** The receiver has given the transfer up, and will never run the instance. */
  refused: 'refused\n',
} as const;

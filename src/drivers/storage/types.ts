/** The driver interface for disks of one template on this host. */

import type { Capabilities } from '../types.ts';

export interface DiskSpec {
  readonly uuid: string;
  readonly instance_name: string;
  readonly index: number;
  /** MiB */
  readonly size: number;
  readonly mode: 'rw' | 'ro';
  /** [driver, path] as in the configuration. */
  readonly logical_id: readonly (string | number)[];
}

export interface DiskCopyOptions {
  /** It may be the very file, under a second name, where both are on one file system: the first name is to go. */
  readonly may_share: boolean;
  readonly signal: AbortSignal;
  readonly progress: (done_bytes: number) => void;
}

export interface StorageDriver {
  /** For ranges on their way to another host, beside the event loop. Absent: they go as they are. */
  readonly packing?: {
    pack(bytes: Uint8Array): Promise<Uint8Array>;
    unpack(packed: Uint8Array, most_bytes: number): Promise<Uint8Array>;
  };
  capabilities(): Promise<Capabilities>;
  /** Exists already with this uuid and size: fine. Exists otherwise: `exists`. ENOSPC leaves nothing behind. */
  create(disk: DiskSpec): Promise<void>;
  /** The same, with what is in the file `source`, which nobody writes meanwhile. There already: it is complete. */
  copy(disk: DiskSpec, source: string, options: DiskCopyOptions): Promise<void>;
  /** Makes it as large as `disk` says; what is there is kept, what comes is zero. Larger already: nothing is done. */
  grow(disk: DiskSpec): Promise<void>;
  /** SHA-256 of each `block_bytes` of a range, as it is now. */
  hash(disk: DiskSpec, offset: number, length: number, block_bytes: number): Promise<readonly string[]>;
  read(disk: DiskSpec, offset: number, length: number): Promise<Uint8Array>;
  /** Lasts once {@link sync} has resolved. */
  write(disk: DiskSpec, offset: number, bytes: Uint8Array): Promise<void>;
  sync(disk: DiskSpec): Promise<void>;
  /** `use` gets this driver with a {@link write} that is done by a process under the fence. Absent: no other host can get its disks. */
  fenced?<T>(fence: WriteFence, use: (storage: StorageDriver) => Promise<T>): Promise<T>;
  /** Gone already: fine. Removes the instance's directory too when it is empty. */
  remove(disk: DiskSpec): Promise<void>;
  info(disk: DiskSpec): Promise<{ readonly exists: boolean; readonly size: number; readonly path: string }>;
}

/** Of a process that writes disks. */
export interface WriteFence {
  /** It does nothing until this resolves. */
  readonly admit: (pid: number) => Promise<void>;
  /** Ends it. */
  readonly signal: AbortSignal;
}

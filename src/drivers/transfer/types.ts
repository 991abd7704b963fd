/** The driver interface for disk transfers between clusters. */

import type { DiskSpec, StorageDriver } from '../storage/types.ts';

/** A disk that goes to another cluster or comes from one, as raw bytes. */
export interface TransferDisk {
  readonly storage: Pick<StorageDriver, 'read' | 'write' | 'sync'>;
  readonly disk: DiskSpec;
}

export interface TransferOptions {
  readonly compress: boolean;
  readonly signal: AbortSignal;
  /** Of all disks together. */
  readonly progress: (done_bytes: number) => void;
}

/**
 * Disks on their way between clusters: over TLS, each end proving itself by a key that the other was told of.
 */
export interface TransferDriver {
  /** A key of this host for one export, kept for a day; its certificate is PEM. */
  addKey(): Promise<{ readonly name: string; readonly cert: string }>;
  /** Resolves when the key is there. @throws DriverError `not-found` */
  needKey(name: string): Promise<void>;
  removeKey(name: string): Promise<void>;
  /**
   * Opens a port at `host` for each of `disks` disks, for whoever proves itself by `peer_cert`. They are
   * closed when that has come, after `timeout_ms`, and by {@link close}. `cert` identifies this end. Ports
   * that are open under this `id` are reopened.
   */
  listen(
    id: string,
    options: {
      readonly host: string;
      readonly disks: number;
      readonly peer_cert: string;
      readonly timeout_ms: number;
    },
  ): Promise<{
    readonly cert: string;
    readonly ports: readonly { readonly port: number; readonly magic: string }[];
  }>;
  /**
   * Fills new, empty disks with what comes. Resolves when all of it is durable, with how many MiB each has:
   * exactly as many as it was to have, but for volumes of Ganeti's, which may be a little larger than they
   * say.
   */
  receive(id: string, disks: readonly TransferDisk[], options: TransferOptions): Promise<readonly number[]>;
  /** Whether a certificate is one of Skein's, which sends disks as they are; Ganeti has scripts for that. */
  isSkeins(cert: string): boolean;
  close(id: string): void;
  /** Resolves when the other end has taken all. */
  send(
    key_name: string,
    peer_cert: string,
    disks: readonly (TransferDisk & {
      readonly to: { readonly host: string; readonly port: number; readonly magic: string };
    })[],
    options: TransferOptions,
  ): Promise<void>;
}

/** The driver interface for disk transfers between clusters. */

import type { DiskSpec, StorageDriver } from '../storage/types.ts';

/** A disk that is sent to another cluster or received from one, as raw bytes. */
export interface TransferDisk {
  readonly storage: Pick<StorageDriver, 'read' | 'write' | 'sync'>;
  readonly disk: DiskSpec;
}

export interface TransferOptions {
  readonly compress: boolean;
  readonly signal: AbortSignal;
  /** Called with the total number of bytes transferred for all disks. */
  readonly progress: (done_bytes: number) => void;
}

/**
 * Transfers disks between clusters over TLS. Each end authenticates itself with a certificate that the other
 * end was given beforehand.
 */
export interface TransferDriver {
  /**
   * Creates a key on this host for one export, and keeps it for a day. Returns its name and its certificate
   * in PEM format.
   */
  addKey(): Promise<{ readonly name: string; readonly cert: string }>;
  /**
   * Checks that this host has the key.
   * @throws DriverError `not-found`
   */
  needKey(name: string): Promise<void>;
  removeKey(name: string): Promise<void>;
  /**
   * Opens one port on `host` for each of `disks` disks. Only a client with the certificate `peer_cert` is
   * accepted. A port is closed when that client has connected, after `timeout_ms`, or by {@link close}. The
   * returned `cert` identifies this end. Any ports that are already open under this `id` are closed first.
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
   * Writes the incoming data to new, empty disks. Resolves when all of it is durable, with the number of MiB
   * received for each disk. That is exactly the disk's size, except that a volume from Ganeti may be slightly
   * larger than its stated size.
   */
  receive(id: string, disks: readonly TransferDisk[], options: TransferOptions): Promise<readonly number[]>;
  /**
   * Returns whether Skein created the certificate. Skein sends disks as raw bytes, whereas Ganeti uses the
   * export scripts of the OS definition.
   */
  isSkeins(cert: string): boolean;
  close(id: string): void;
  /** Sends the disks. Resolves when the other end has received all of the data. */
  send(
    key_name: string,
    peer_cert: string,
    disks: readonly (TransferDisk & {
      readonly to: { readonly host: string; readonly port: number; readonly magic: string };
    })[],
    options: TransferOptions,
  ): Promise<void>;
}

/** The driver interface for disk transfers between clusters. */

import type { DiskSpec, StorageDriver } from '../storage/types.ts';
import { DriverError } from '../types.ts';

/** A disk that is sent to another cluster or received from one, as raw bytes. */
export interface TransferDisk {
  readonly storage: Pick<StorageDriver, 'read' | 'write' | 'sync' | 'mapData'>;
  readonly disk: DiskSpec;
}

export interface TransferOptions {
  readonly compress: boolean;
  readonly signal: AbortSignal;
  /** Called with the total number of bytes transferred for all disks. */
  readonly progress: (done_bytes: number) => void;
  /** The sender awaits it after each piece of data, to limit the rate. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
}

export interface SentDisk extends TransferDisk {
  readonly to: { readonly host: string; readonly port: number; readonly magic: string };
}

export interface ReceiveOptions extends TransferOptions {
  /**
   * Makes a Skein source wait for its receipt until {@link TransferDriver.confirm}. It gets a refusal instead
   * as soon as `isGivenUp` says that this cluster will never run the instance.
   */
  readonly hold?: { isGivenUp(): boolean };
}

/** What the source knows when a transfer has ended. */
export type Delivery =
  /** The destination has promised to keep the instance. */
  | { readonly kind: 'committed' }
  /** A destination with release 0.3.0 or older has the data, but may still roll its instance back. */
  | { readonly kind: 'received' }
  /** Ganeti has taken all data and closed the connections, which is the only answer that it ever gives. */
  | { readonly kind: 'closed' }
  /** The destination has no complete copy, or has promised never to use it. */
  | { readonly kind: 'failed'; readonly text: string }
  /** The destination may have the instance, and may run it. */
  | { readonly kind: 'unanswered'; readonly text: string };

/** A transfer has failed before the source had connected for every disk, so the source keeps its instance. */
export class SourceNeverConnected extends DriverError {
  constructor(message: string) {
    super('failed', message);
  }
}

export interface ChannelAddress {
  readonly host: string;
  readonly port: number;
  readonly key: Uint8Array;
}

export type ServeRead = (request: unknown) => Promise<Uint8Array | null>;

export interface ReadChannel {
  readonly is_open: boolean;
  /** Resolves to undefined if the request has failed for any reason. The channel closes when it is idle. */
  read(request: unknown): Promise<Uint8Array | null | undefined>;
  close(): void;
}

/**
 * Transfers disks between clusters over TLS. Each end authenticates itself with a certificate that the other
 * end was given beforehand.
 */
export interface TransferDriver {
  /** Direct connections between the nodes of one cluster. Simulated hosts have none. */
  readonly channels?: {
    offer(host: string, serve: ServeRead): Promise<ChannelAddress>;
    open(address: ChannelAddress): Promise<ReadChannel>;
  };
  /**
   * Creates a key on this host for one export, and keeps it for a day. Returns its name and its certificate
   * in PEM format.
   * @param note Text for the destination, which becomes the certificate's comment. It may contain letters,
   * digits and `-_.`.
   */
  addKey(note?: string): Promise<{ readonly name: string; readonly cert: string }>;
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
  receive(id: string, disks: readonly TransferDisk[], options: ReceiveOptions): Promise<readonly number[]>;
  /** Sends the receipt that was held. Resolves to false if the connection to the source has been lost. */
  confirm(id: string): Promise<boolean>;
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
    disks: readonly SentDisk[],
    options: TransferOptions,
  ): Promise<void>;
  /** Sends all but the last piece. The destination has no complete copy before {@link sendEnd}. */
  sendUntilEnd(
    id: string,
    key_name: string,
    peer_cert: string,
    disks: readonly SentDisk[],
    options: TransferOptions,
  ): Promise<void>;
  sendEnd(id: string, signal: AbortSignal): Promise<Delivery>;
}

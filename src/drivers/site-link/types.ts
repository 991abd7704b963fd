/**
 * The driver interface for the link between two sites, which are clusters that are paired for replication. It
 * carries calls over connections that a shared key protects.
 */
import { because, withInfo } from '../../errors/error-info.ts';

export interface LinkKey {
  readonly secret: string;
  /**
   * The UUID of the cluster that accepts the connection. It goes into the key, so that an attacker cannot
   * reflect a cluster's calls back to that cluster.
   */
  readonly server: string;
}

/**
 * The other side has answered with an error. After any other error, it is unknown whether the call has run.
 */
export class CallRefused extends Error {}

/** Parameters and results are JSON. An object may also have one field `bytes` with a Uint8Array. */
export interface LinkConnection {
  /**
   * Calls the other site. It rejects when the connection ends, which also happens when the other side stops
   * responding.
   */
  call(name: string, params: unknown): Promise<unknown>;
  isOpen(): boolean;
  close(): void;
}

export interface LinkService {
  /** The keys that are accepted now. */
  keys(): readonly LinkKey[];
  /** The caller gets the message of a rejection as a `CallRefused`. */
  answer(key: LinkKey, name: string, params: unknown): Promise<unknown>;
}

export interface LinkListener {
  /** Stops listening, and closes all accepted connections. */
  close(): void;
}

export interface SiteLinkDriver {
  listen(service: LinkService): Promise<LinkListener>;
  /** Ends in bounded time. @param address `HOST:PORT` */
  connect(address: string, key: LinkKey): Promise<LinkConnection>;
}

/** The message with which `connect` fails if the other side does not have the key. */
export const key_refused = 'the key was not accepted';
export const keyRefused = (): Error => withInfo(new Error(key_refused), because('key-refused'));

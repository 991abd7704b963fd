/**
 * Accepts connections from the disk gates of other nodes, which replicate the writes of mirrored disks to the
 * secondary replicas on this node. A peer whose key no disk expects is disconnected before any of its data is
 * read. No NBD byte is forwarded until the peer's first message, the preamble, has exactly matched a disk
 * that expects this peer.
 */
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Env } from '../runtime/env.ts';
import { within } from '../runtime/within.ts';
import { gate_limits } from './limits.ts';
import { refusalAnswer, unknownDisk } from './preamble.ts';
import type { ReplicaDisk } from './replica-disk.ts';
import { receiveObject, sendObject } from './sockets.ts';
import { peerFingerprint, type TlsIdentity, tlsOptions } from './tls-identity.ts';

export interface ReplicaServerParts {
  readonly env: Pick<Env, 'after' | 'log'>;
  readonly identity: TlsIdentity;
  readonly disks: ReadonlyMap<string, ReplicaDisk>;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export class ReplicaServer {
  readonly #parts: ReplicaServerParts;
  readonly #server: Server;
  readonly #links = new Set<TLSSocket>();

  constructor(parts: ReplicaServerParts) {
    this.#parts = parts;
    this.#server = createServer({
      ...tlsOptions(parts.identity),
      requestCert: true,
      handshakeTimeout: gate_limits.greeting_timeout_ms,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: gate_limits.keep_alive_ms,
    });
    this.#server.maxConnections = gate_limits.max_links;
    this.#server.on('secureConnection', (link) => void this.#greet(link));
    this.#server.on('tlsClientError', (error) =>
      parts.env.log('debug', 'TLS handshake with a peer failed', { error: error.message }),
    );
  }

  /**
   * Resolves with the address on which it listens. If port 0 was given, that has the port which the kernel
   * chose.
   */
  async listen({ host, port }: Address): Promise<Address> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(port, host, () => {
        this.#server.off('error', reject);
        resolve();
      });
    });
    this.#server.on('error', (error) =>
      this.#parts.env.log('error', 'error on the replication socket', { error: error.message }),
    );
    const address = this.#server.address();
    return { host, port: typeof address === 'object' && address !== null ? address.port : port };
  }

  async close(): Promise<void> {
    const down = new Promise((resolve) => this.#server.close(resolve));
    for (const link of this.#links) link.destroy();
    await down;
  }

  /** Authenticates a new connection, and passes it to its disk. It never rejects. */
  async #greet(link: TLSSocket): Promise<void> {
    this.#links.add(link);
    link.on('close', () => this.#links.delete(link));
    // Every error is followed by `close`, whose handler cleans up.
    link.on('error', () => undefined);
    try {
      const fingerprint = peerFingerprint(link);
      const known = [...this.#parts.disks.values()].some((disk) => disk.peer_fingerprint === fingerprint);
      if (!known) throw new Error(`unknown peer fingerprint: ${fingerprint || 'no certificate'}`);
      const preamble = await within(
        this.#parts.env.after,
        receiveObject(link),
        gate_limits.greeting_timeout_ms,
        "a peer's preamble",
      );
      const disk = this.#parts.disks.get(String(preamble['disk']));
      if (disk === undefined || disk.peer_fingerprint !== fingerprint) {
        sendObject(link, refusalAnswer(unknownDisk(preamble)));
        return link.destroySoon();
      }
      const refusal = disk.refusal(preamble);
      if (refusal !== null) return disk.refuse(link, refusal);
      await disk.admit(link);
    } catch (error) {
      this.#parts.env.log('warn', 'rejected a peer', { error: (error as Error).message });
      link.destroy();
    }
  }
}

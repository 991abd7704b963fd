/**
 * A long-distance link for tests: TCP relays on the loopback interface that can be cut, delayed and limited.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

export type SiteName = 'prod' | 'dr';

/** How many bytes one connection may have in flight in one direction, like a TCP window. */
const window_bytes = 2 << 20;

export class SiteRelay {
  /** The delay in each direction, so a round trip takes twice as long. */
  delay_ms = 0;
  /** The bandwidth in Mbit/s for all connections together, in each direction. 0 means unlimited. */
  mbit = 0;
  /** How much has been delivered to each site. */
  readonly bytes: Record<SiteName, number> = { prod: 0, dr: 0 };
  readonly #free_at_ms: Record<SiteName, number> = { prod: 0, dr: 0 };
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #cut: 'reset' | 'silent' | null = null;

  /** Returns the address that leads to this node of a site. */
  async expose(site: SiteName, host: string, port = 1823): Promise<string> {
    const server = createServer((caller) => {
      this.#track(caller);
      if (this.#cut === 'reset') caller.destroy();
      if (this.#cut !== null) return;
      const node = this.#track(connect({ host, port }));
      this.#forward(caller, node, site);
      this.#forward(node, caller, site === 'dr' ? 'prod' : 'dr');
    });
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /**
   * Cuts the link. `reset` closes the connections. `silent` drops their data without notifying either end.
   */
  cut(how: 'reset' | 'silent' = 'reset'): void {
    this.#cut = how;
    if (how === 'reset') for (const socket of this.#sockets) socket.destroy();
  }

  heal(): void {
    // Connections that have lost data cannot go on.
    if (this.#cut === 'silent') this.cut();
    this.#cut = null;
  }

  close(): void {
    this.cut();
    for (const server of this.#servers) server.close();
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket
      .setNoDelay()
      .on('error', () => undefined)
      .on('close', () => this.#sockets.delete(socket));
  }

  #arrivalOf(bytes: number, site: SiteName): number {
    const start_ms = Math.max(this.#free_at_ms[site], performance.now());
    this.#free_at_ms[site] = start_ms + (this.mbit === 0 ? 0 : bytes / (this.mbit * 125));
    return this.#free_at_ms[site] + this.delay_ms;
  }

  #forward(from: Socket, to: Socket, site: SiteName): void {
    let last = Promise.resolve();
    let under_way = 0;
    const deliver = (bytes: number, act: () => void): void => {
      const due_ms = this.#arrivalOf(bytes, site);
      last = last.then(async () => {
        const left_ms = due_ms - performance.now();
        if (left_ms > 0 && !to.destroyed) await new Promise((resolve) => setTimeout(resolve, left_ms));
        if (this.#cut === null && !to.destroyed) act();
      });
    };
    from.on('data', (chunk: Buffer) => {
      under_way += chunk.length;
      if (under_way > window_bytes) from.pause();
      deliver(chunk.length, () => {
        this.bytes[site] += chunk.length;
        to.write(chunk, () => {
          under_way -= chunk.length;
          if (under_way <= window_bytes) from.resume();
        });
      });
    });
    from.on('close', () => deliver(0, () => to.destroySoon()));
  }
}

/**
 * Keeps one connection to some node of a paired cluster (site), and moves to the next node when that one
 * fails.
 */

import {
  CallRefused,
  type LinkConnection,
  type LinkKey,
  type SiteLinkDriver,
} from '../../../../drivers/site-link/types.ts';
import { type ErrorInfo, hasReason, infoOf, withInfo } from '../../../../errors/error-info.ts';
import type { Env } from '../../../../runtime/env.ts';
import { within } from '../../../../runtime/within.ts';

/** The next address is tried after this delay, while the earlier connection attempts continue. */
const stagger_ms = 300;
const max_attempts = 3;

/** The answer of a node that cannot serve calls now, although another node might. */
export interface Unavailable {
  readonly node_unavailable: string;
}

interface Dialed {
  readonly address: string;
  readonly connection: LinkConnection;
}

export interface RouteDeps {
  readonly env: Pick<Env, 'after'>;
  readonly driver: SiteLinkDriver;
  readonly key: LinkKey;
  readonly addresses: readonly string[];
}

function dial({ env, driver, key, addresses }: RouteDeps): Promise<Dialed> {
  return new Promise((resolve, reject) => {
    if (addresses.length === 0) throw new Error('it has no address');
    const left = [...addresses];
    const problems: string[] = [];
    let key_refusal: ErrorInfo | undefined;
    let has_winner = false;
    let cancel: () => void = () => undefined;
    function tryNext(): void {
      cancel();
      const address = left.shift();
      if (address === undefined || has_winner) return;
      cancel = env.after(stagger_ms, tryNext);
      driver.connect(address, key).then(
        (connection) => {
          if (has_winner) return connection.close();
          has_winner = true;
          cancel();
          resolve({ address, connection });
        },
        (error: Error) => {
          problems.push(`${address}: ${error.message}`);
          if (hasReason(error, 'key-refused')) key_refusal = infoOf(error);
          tryNext();
          if (problems.length === addresses.length)
            reject(withInfo(new Error(problems.sort().join('; ')), key_refusal));
        },
      );
    }
    tryNext();
  });
}

export class Route {
  readonly #deps: RouteDeps;
  /** The addresses in the order in which they are tried. An address that fails is moved to the end. */
  #addresses: readonly string[];
  #current: Dialed | null = null;
  #dialing: Promise<Dialed> | null = null;
  #is_closed = false;

  constructor(deps: RouteDeps) {
    this.#deps = deps;
    this.#addresses = deps.addresses;
  }

  /** @param timeout_ms The timeout for each attempt. */
  async call(name: string, params: unknown, timeout_ms: number, signal?: AbortSignal): Promise<unknown> {
    for (let attempt = 1; ; attempt++) {
      const { address, connection } = await this.#connect();
      signal?.throwIfAborted();
      try {
        const answer = await within(
          this.#deps.env.after,
          connection.call(name, params),
          timeout_ms,
          'the answer',
        );
        const why = (answer as Partial<Unavailable> | null)?.node_unavailable;
        if (typeof why === 'string') throw new Error(why);
        return answer;
      } catch (error) {
        if (error instanceof CallRefused) throw error;
        connection.close();
        this.#addresses = [...this.#addresses.filter((each) => each !== address), address];
        if (attempt === max_attempts) throw new Error(`${address}: ${(error as Error).message}`);
      }
    }
  }

  close(): void {
    this.#is_closed = true;
    this.#current?.connection.close();
  }

  async #connect(): Promise<Dialed> {
    if (this.#is_closed) throw new Error('the link was closed on this side');
    if (this.#current?.connection.isOpen()) return this.#current;
    this.#dialing ??= this.#dial();
    return this.#dialing;
  }

  async #dial(): Promise<Dialed> {
    try {
      this.#current = await dial({ ...this.#deps, addresses: this.#addresses });
      if (this.#is_closed) this.close();
      return this.#current;
    } finally {
      this.#dialing = null;
    }
  }
}

/**
 * Caches facts about the host that all private networks share, so that the cost of checking them does not
 * grow with the number of networks.
 */
import { isIPv4 } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { NetworkCommands } from '../namespace.ts';
import { list, localRoutes } from './listing.ts';
import { host_transit_address } from './names.ts';

export const default_survey_ms = 30_000;
/**
 * The longest wait for a first answer. A name server that does not answer must not delay a guest's start, or
 * the other networks, by more than this.
 */
const first_answer_timeout_ms = 1_000;

interface Answer<Question, Facts> {
  readonly question: Question;
  first_wait?: Promise<void>;
  facts?: Facts | Error;
  expires_ms: number;
}

/** Caches the result of `find` for the latest question, and refreshes it in the background. */
export class Survey<Question, Facts> {
  readonly #find: (question: Question) => Promise<Facts>;
  readonly #interval_ms: number;
  #answer: Answer<Question, Facts> | undefined;

  constructor(find: (question: Question) => Promise<Facts>, interval_ms: number) {
    this.#find = find;
    this.#interval_ms = interval_ms;
  }

  /**
   * Returns the cached facts, which stay the same object until they are refreshed. Returns undefined if the
   * first answer has not arrived in time.
   */
  async get(question: Question): Promise<Facts | undefined> {
    if (this.#answer === undefined || !isDeepStrictEqual(this.#answer.question, question)) {
      const fresh: Answer<Question, Facts> = { question, expires_ms: 0 };
      fresh.first_wait = Promise.race([
        this.#renew(fresh),
        sleep(first_answer_timeout_ms, undefined, { ref: false }),
      ]);
      this.#answer = fresh;
    }
    const answer = this.#answer;
    if (performance.now() >= answer.expires_ms) void this.#renew(answer);
    await answer.first_wait;
    if (answer.facts instanceof Error) throw answer.facts;
    return answer.facts;
  }

  async #renew(answer: Answer<Question, Facts>): Promise<void> {
    answer.expires_ms = Number.POSITIVE_INFINITY;
    answer.facts = await this.#find(answer.question).catch((error: Error) => error);
    answer.expires_ms = performance.now() + this.#interval_ms;
  }
}

export interface HostFacts {
  /** When the survey began, by `performance.now`. */
  readonly at_ms: number;
  /** The IPv4 addresses and prefixes that the host receives itself. */
  readonly addresses: readonly string[];
  readonly transit_devices: ReadonlySet<string>;
  /** The interface that has this host's address for VXLAN tunnels, or undefined if none has it. */
  readonly underlay: { readonly ifname: string; readonly mtu: number } | undefined;
}

export async function findHostFacts(host: NetworkCommands, endpoint: string): Promise<HostFacts> {
  const at_ms = performance.now();
  const routes = await localRoutes(host, 4);
  const own = (isIPv4(endpoint) ? routes : await localRoutes(host, 6)).find(({ dst }) => dst === endpoint);
  const [underlay] = own ? await list<HostFacts['underlay']>(host, 'ip', `link show dev ${own.dev}`) : [];
  return {
    at_ms,
    addresses: [...new Set(routes.map(({ dst }) => dst))].filter(
      (dst) => dst !== host_transit_address && dst !== 'default',
    ),
    transit_devices: new Set(routes.filter(({ dst }) => dst === host_transit_address).map(({ dev }) => dev)),
    underlay,
  };
}

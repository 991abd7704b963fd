/**
 * Counts failed logins in memory, so that they write nothing to the Raft log. A wait always applies to the
 * address that failed, never to a name alone: a stranger at another address cannot lock a user out.
 */
import { isIPv6 } from 'node:net';
import { backoffDelay } from '../../../runtime/backoff.ts';

export interface LoginEvent {
  /**
   * The kind of event. An `attempt` counts as a failure from the start, so that parallel requests get no
   * extra tries. `undecided` cancels one attempt. `success` does that too, and also forgets the earlier
   * failures of this name at this address.
   *
   * `right` and `wrong` are attempts whose outcome is already known. Basic authentication uses them, because
   * a client may send many requests with the right password at once.
   */
  readonly type: 'attempt' | 'undecided' | 'success' | 'right' | 'wrong';
  readonly name: string;
  readonly address: string;
}

interface Failures {
  readonly count: number;
  readonly last_ms: number;
}

const free_tries_per_pair = 5;
const free_tries_per_address = 20;
/** With this many failures for a name, each address gets only one try before it must wait. */
const name_under_attack = 20;
const first_wait_ms = 15_000;
const max_wait_ms = 15 * 60_000;
const forget_ms = 60 * 60_000;
const max_entries = 30_000;

/**
 * Returns the address under which a client's failures are counted. For IPv6 that is the /64 network, because
 * one client usually owns all of it.
 */
export function clientNetwork(address: string): string {
  const plain = address.replace(/^::ffff:(?=\d+\.)/, '');
  if (!isIPv6(plain)) return plain;
  const [head = [], tail = []] = plain.split('::').map((half) => (half === '' ? [] : half.split(':')));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return `${groups.slice(0, 4).join(':')}::/64`;
}

function waitOf({ count, last_ms }: Failures, free: number, now_ms: number): number {
  return count < free ? 0 : last_ms + backoffDelay(first_wait_ms, max_wait_ms, count - free) - now_ms;
}

export class LoginLimits {
  readonly #failures = new Map<string, Failures>();

  /** Returns the milliseconds until an attempt is allowed, or 0. An attempt that must wait is not counted. */
  note({ type, name, address }: LoginEvent, now_ms: number): number {
    const network = clientNetwork(address);
    const keys = [`pair ${network} ${name}`, `address ${network}`, `name ${name}`] as const;
    const [of_pair, of_address, of_name] = keys;
    const is_failure = type === 'attempt' || type === 'wrong';
    if (is_failure || type === 'right') {
      const free = this.#get(of_name, now_ms).count >= name_under_attack ? 1 : free_tries_per_pair;
      const wait_ms = Math.max(
        waitOf(this.#get(of_pair, now_ms), free, now_ms),
        waitOf(this.#get(of_address, now_ms), free_tries_per_address, now_ms),
      );
      if (wait_ms > 0) return wait_ms;
    }
    for (const key of type === 'right' ? [] : keys) {
      const { count } = this.#get(key, now_ms);
      // If the attempt did not fail, backdate the last failure, so that the next attempt need not wait.
      const taken_back = { count: count - 1, last_ms: now_ms - max_wait_ms };
      this.#set(key, is_failure ? { count: count + 1, last_ms: now_ms } : taken_back);
    }
    if (type === 'success' || type === 'right') this.#failures.delete(of_pair);
    return 0;
  }

  #get(key: string, now_ms: number): Failures {
    const found = this.#failures.get(key);
    return found && now_ms - found.last_ms < forget_ms ? found : { count: 0, last_ms: now_ms };
  }

  #set(key: string, failures: Failures): void {
    // A map keeps the order of insertion, so the first key is the one that was used longest ago.
    this.#failures.delete(key);
    if (failures.count > 0) this.#failures.set(key, failures);
    if (this.#failures.size > max_entries) this.#failures.delete(this.#failures.keys().next().value!);
  }
}

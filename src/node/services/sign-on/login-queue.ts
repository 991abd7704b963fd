/**
 * Bounds the number of processes that the logins of one realm (an LDAP or OpenID Connect login source) start.
 */

import type { Env } from '../../../runtime/env.ts';
import { HttpError } from '../../base/api/http-error.ts';

const max_running = 4;
const max_waiting = 32;
const max_wait_ms = 5_000;

export class LoginQueue {
  readonly #env: Pick<Env, 'after'>;
  readonly #realm: string;
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(env: Pick<Env, 'after'>, realm: string) {
    this.#env = env;
    this.#realm = realm;
  }

  /** @throws HttpError 503 if the queue is full or the wait is too long */
  async run<T>(act: () => Promise<T>): Promise<T> {
    if (this.#running < max_running) this.#running++;
    else if (this.#waiting.size >= max_waiting || !(await this.#wait()))
      throw new HttpError(503, `Too many logins are waiting for realm ${this.#realm}: try again`);
    try {
      return await act();
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else this.#running--;
    }
  }

  #wait(): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (has_place = true): void => {
        cancel();
        this.#waiting.delete(end);
        resolve(has_place);
      };
      const cancel = this.#env.after(max_wait_ms, () => end(false));
      this.#waiting.add(end);
    });
  }
}

/**
 * Freezes and thaws the file systems of one guest. A marker file is synced before the guest is asked to
 * freeze, and is removed only when the guest has confirmed the thaw. Any Skein agent that finds the marker,
 * also after a restart, must thaw the guest. The guest agent handles commands in order, so a thaw also undoes
 * a freeze that timed out but was carried out late.
 */

import { readJson, removeDurable, writeDurableJson } from '../../../process/durable-file.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { FreezeResult } from '../../types.ts';
import type { AgentConnection, UseAgent } from './connection.ts';

const answer_timeout_ms = 5_000;

type Act<T> = (frozen: boolean, thawing: AbortSignal) => Promise<T>;

export async function withoutFreeze<T>(act: Act<T>, reason: string): Promise<FreezeResult<T>> {
  return { value: await act(false, new AbortController().signal), frozen: false, reason };
}

const isFrozen = async (agent: AgentConnection, timeout_ms: number): Promise<boolean> =>
  (await agent.execute('guest-fsfreeze-status', timeout_ms)) === 'frozen';

export class Freezer {
  readonly #use: UseAgent;
  readonly #marker: string;
  readonly #pid: number;
  /**
   * Whether the marker file exists for this QEMU process, which means that the guest must still be thawed.
   */
  #owes_thaw: Promise<boolean>;
  /** Aborts the freeze of the running {@link whileFrozen}. */
  #current: AbortController | null = null;

  /**
   * @param pid The PID of the guest's QEMU. It is stored in the marker, because a marker can outlive the
   * process that it was written for.
   */
  constructor(use: UseAgent, marker: string, pid: number) {
    this.#use = use;
    this.#marker = marker;
    this.#pid = pid;
    // An unnecessary thaw is harmless, so an unreadable marker is treated as present.
    this.#owes_thaw = readJson(marker).then(
      (found) => found === pid,
      () => true,
    );
  }

  /** True while a {@link whileFrozen} call wants the guest to be frozen. */
  get active(): boolean {
    return this.#current?.signal.aborted === false;
  }

  /** Resolves with true if the guest may be frozen, because no thaw has been confirmed yet. */
  owesThaw(): Promise<boolean> {
    return this.#owes_thaw;
  }

  /** Ends a freeze early. @param reason is reported to the caller of {@link whileFrozen} */
  interrupt(reason: string): void {
    this.#current?.abort(reason);
  }

  /** Thaws the guest if it may be frozen and no freeze is in progress. */
  async thawIfOwed(): Promise<void> {
    if (this.active || !(await this.#owes_thaw)) return;
    await this.#use(answer_timeout_ms, async (agent) => {
      if (!this.active) await this.#thaw(agent);
    });
  }

  async whileFrozen<T>(limit_ms: number, act: Act<T>): Promise<FreezeResult<T>> {
    if (this.#current !== null) return await withoutFreeze(act, 'another freeze is in progress');
    const current = new AbortController();
    this.#current = current;
    const { signal } = current;
    const timer = setTimeout(() => current.abort(`the limit of ${limit_ms / 1000} s was reached`), limit_ms);
    // The thaw follows the abort at once, however long `act` takes.
    const thawed = new Promise((resolve) => signal.addEventListener('abort', resolve)).then(() =>
      this.#finish(),
    );
    try {
      const refusal = await this.#freeze(steadyMs() + limit_ms, signal);
      if (refusal !== null) {
        current.abort(refusal);
        return await withoutFreeze(act, refusal);
      }
      const value = await act(true, signal);
      const interruption = signal.aborted ? String(signal.reason) : null;
      current.abort('the freeze has ended');
      const reason = interruption ?? (await thawed);
      return reason === null ? { value, frozen: true } : { value, frozen: false, reason };
    } finally {
      clearTimeout(timer);
      current.abort('the freeze has ended');
      await thawed;
      this.#current = null;
    }
  }

  /** Resolves with why the guest is not frozen, or with null if it is. */
  async #freeze(deadline_ms: number, signal: AbortSignal): Promise<string | null> {
    const left = (max_ms: number): number => Math.max(1, Math.min(max_ms, deadline_ms - steadyMs()));
    const freeze = async (agent: AgentConnection): Promise<string | null> => {
      await this.#thaw(agent);
      // Do not take over another program's freeze, because Skein must not thaw what it has not frozen.
      if (await isFrozen(agent, left(answer_timeout_ms))) return 'another program has frozen the guest';
      if (signal.aborted) return String(signal.reason);
      this.#owes_thaw = Promise.resolve(true);
      await writeDurableJson(this.#marker, this.#pid);
      const count = await agent.execute('guest-fsfreeze-freeze', left(Number.POSITIVE_INFINITY));
      if (signal.aborted) return String(signal.reason);
      return typeof count === 'number' && count > 0
        ? null
        : 'the guest has no file system that can be frozen';
    };
    return await this.#use(left(answer_timeout_ms), freeze).catch((error: Error) => error.message);
  }

  /**
   * Thaws the guest. Resolves with null if it confirms that it was frozen until now, and otherwise with a
   * reason.
   */
  async #finish(): Promise<string | null> {
    const finish = async (agent: AgentConnection): Promise<string | null> => {
      const lasted = await isFrozen(agent, answer_timeout_ms).catch(() => false);
      return (await this.#thaw(agent)) && lasted ? null : 'the guest ended the freeze early';
    };
    if (!(await this.#owes_thaw)) return 'the guest was thawed early';
    return await this.#use(answer_timeout_ms, finish).catch(
      (error: Error) => `the guest has not confirmed the thaw: ${error.message}`,
    );
  }

  /**
   * Resolves with whether file systems were thawed without an error. Rejects if the guest may still be
   * frozen.
   */
  async #thaw(agent: AgentConnection): Promise<boolean> {
    if (!(await this.#owes_thaw)) return false;
    const count = await agent
      .execute('guest-fsfreeze-thaw', answer_timeout_ms)
      .catch(async (error: unknown) => {
        // The thaw also fails if the guest agent does not allow freezing, or if Windows has already thawed
        // after its own time limit. Ignore the error unless the guest is still frozen.
        if (!(error instanceof DriverError) || (await isFrozen(agent, answer_timeout_ms))) throw error;
        return 0;
      });
    await removeDurable(this.#marker);
    this.#owes_thaw = Promise.resolve(false);
    return typeof count === 'number' && count > 0;
  }
}

/**
 * Tracks the job steps that are running on this node, by step key. Several callers may wait for the same
 * step, and each receives its progress. A step can be aborted explicitly, but is never aborted because a
 * caller has disconnected.
 */

import type { Progress, StepKey } from '../../../ops/types.ts';
import type { VerbName } from '../../../ops/verbs/node-verbs.ts';
import type { Outcome } from './journal.ts';
import type { ActionContext } from './types.ts';

/** The progress of a step. The same object is updated for as long as the step runs. */
export interface ActProgress {
  readonly key: StepKey;
  readonly verb: VerbName;
  /** The step's latest progress message. */
  readonly note: Progress | null;
  readonly note_count: number;
}

interface RunningAct {
  readonly status: ActProgress;
  readonly key: StepKey;
  readonly verb: VerbName;
  readonly abort: AbortController;
  readonly listeners: Set<(progress: Progress) => void>;
  readonly ended: Promise<Outcome>;
}

export interface RunningActs {
  has(key: StepKey): boolean;
  progress(): readonly ActProgress[];
  /** Waits for the step with this key. Calls `start` to begin it, unless it is already running. */
  join(
    key: StepKey,
    verb: VerbName,
    onProgress: (progress: Progress) => void,
    start: (ctx: ActionContext) => Promise<Outcome>,
  ): Promise<Outcome>;
  /** Aborts the steps for which `why` returns a reason. Does not wait for them to end. */
  abort(why: (key: StepKey, verb: VerbName) => string | null): void;
  /**
   * Aborts the chosen steps and waits until they end. Resolves with the number of steps that still run after
   * `timeout_ms`.
   */
  end(chosen: (key: StepKey) => boolean, why: string, timeout_ms: number): Promise<number>;
}

const nameOf = (key: StepKey) => `${key.job}.${key.op}.${key.step}.${key.undo}`;

export function createRunningActs(after: (delay_ms: number, fn: () => void) => () => void): RunningActs {
  const running = new Map<string, RunningAct>();

  function begin(key: StepKey, verb: VerbName, start: (ctx: ActionContext) => Promise<Outcome>): RunningAct {
    const abort = new AbortController();
    const listeners = new Set<(progress: Progress) => void>();
    const status = { key, verb, note: null as Progress | null, note_count: 0 };
    const progress = (note: Progress) => {
      status.note_count += 1;
      status.note = note;
      for (const listener of listeners) listener(note);
    };
    const ended = start({ signal: abort.signal, progress }).finally(() => running.delete(nameOf(key)));
    const act: RunningAct = { key, verb, abort, listeners, ended, status };
    running.set(nameOf(key), act);
    return act;
  }

  return {
    has: (key) => running.has(nameOf(key)),
    progress: () => [...running.values()].map(({ status }) => status),
    async join(key, verb, onProgress, start) {
      const act = running.get(nameOf(key)) ?? begin(key, verb, start);
      act.listeners.add(onProgress);
      try {
        return await act.ended;
      } finally {
        act.listeners.delete(onProgress);
      }
    },
    abort(why) {
      for (const { key, verb, abort } of running.values()) {
        const reason = abort.signal.aborted ? null : why(key, verb);
        if (reason !== null) abort.abort(reason);
      }
    },
    async end(chosen, why, timeout_ms) {
      const ending = [...running.values()].filter((act) => chosen(act.key));
      if (ending.length === 0) return 0;
      for (const { abort } of ending) if (!abort.signal.aborted) abort.abort(why);
      let cancel: () => void = () => undefined;
      const timeout = new Promise<void>((resolve) => {
        cancel = after(timeout_ms, resolve);
      });
      await Promise.race([timeout, Promise.allSettled(ending.map((act) => act.ended))]);
      cancel();
      return ending.filter((act) => running.get(nameOf(act.key)) === act).length;
    },
  };
}

/**
 * Wraps an opcode's context so that a task, such as the pre hooks, runs just before the opcode's first
 * change. Until then the opcode reads and plans as in a dry run. Its later requests wait for the task, and
 * fail with the task's error if it fails.
 */
import type { RunContext } from '../engine/op-context.ts';
import type { OpContext } from '../types.ts';
import { verbTraits } from '../verbs/node-verbs.ts';

export interface Gate {
  readonly context: RunContext;
  /**
   * Call this when the opcode has ended. It starts the task if the opcode made no change, and resolves or
   * rejects as the task does.
   */
  passed(): Promise<void>;
}

/**
 * @param before Starts the task, and is called once. It returns null if there is nothing to wait for, and
 * then the gate adds no delay.
 */
export function gatedContext(inner: RunContext, before: () => Promise<void> | null): Gate {
  let gate: 'closed' | 'open' | Promise<void> = 'closed';
  let no_return = false;

  function enter(): void {
    if (gate !== 'closed') return;
    gate = 'open';
    const work = before();
    if (work === null) return;
    const opened = work.then(() => {
      if (no_return) inner.pointOfNoReturn();
      gate = 'open';
    });
    // The error is not lost: every later request and `passed()` reject with it.
    opened.catch(() => undefined);
    gate = opened;
  }

  /**
   * Delays a call until the task has ended. Calls keep their order, because the order determines the step
   * numbers.
   */
  const behind = <A extends readonly unknown[], R>(act: (...args: A) => Promise<R>) => {
    return (...args: A): Promise<R> =>
      typeof gate === 'string' ? act(...args) : gate.then(() => act(...args));
  };
  const first = <A extends readonly unknown[], R>(act: (...args: A) => Promise<R>) => {
    return (...args: A): Promise<R> => {
      enter();
      return behind(act)(...args);
    };
  };

  const context: RunContext = {
    ...inner,
    step: ((...args: Parameters<OpContext['step']>) =>
      verbTraits(args[2]).read_only
        ? behind(inner.step)(...args)
        : first(inner.step)(...args)) as OpContext['step'],
    commit: first(inner.commit),
    commitNow: first(inner.commitNow),
    // A probe checks that a node answers right before the next step is sent to it, so the hooks must run
    // before the probe and not in between.
    probe: first(inner.probe),
    permit: first(inner.permit),
    sleep: first(inner.sleep),
    learn: behind(inner.learn) as OpContext['learn'],
    time: behind(inner.time),
    uuid: behind(inner.uuid),
    log: behind(inner.log),
    pause: behind(inner.pause),
    until: behind(inner.until),
    pointOfNoReturn() {
      enter();
      if (gate === 'open') inner.pointOfNoReturn();
      else no_return = true;
    },
  };
  return {
    context,
    async passed() {
      enter();
      if (typeof gate !== 'string') await gate;
    },
  };
}

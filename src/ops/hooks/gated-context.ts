/**
 * An opcode's context with something before its first act. Up to there an opcode learns, decides and asks, as
 * in a dry run; all that it asks for from then on waits until that something has ended, and fails as it does
 * if it fails.
 */
import type { RunContext } from '../engine/op-context.ts';
import type { OpContext } from '../types.ts';
import { verbTraits } from '../verbs/node-verbs.ts';

export interface Gate {
  readonly context: RunContext;
  /**
   * For the end of the opcode: an act or not, resolves when what was before it has ended. Rejects as that
   * did.
   */
  passed(): Promise<void>;
}

/** @param before null: there is nothing to wait for, and nothing is spent. Called once. */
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
    // Whoever asks for anything else hears of it, and so does whoever asks passed().
    opened.catch(() => undefined);
    gate = opened;
  }

  /** In the order in which they were asked for, since that gives steps their numbers. */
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
    // Hooks must not come between a probe and the step that it guards.
    probe: first(inner.probe),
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

/**
 * A dry run is the opcode itself up to its first act: it learns, decides, and asks nodes what they have, and ends well
 * where it would begin to change something. So it refuses what the real one would, and needs no code of its own.
 */
import type { Command } from '../../config/commands.ts';
import type { OpContext } from '../types.ts';
import { verbTraits } from '../verbs/node-verbs.ts';
import type { RunContext } from './op-context.ts';
import { CommandRefused, opErrorOfRefusal } from './op-result.ts';

/** Not an error: the op would have begun. */
export class DryRunEnds extends Error {
  /** Of the op. */
  readonly result: unknown;
  constructor(result: unknown) {
    super('this was a dry run');
    this.name = 'DryRunEnds';
    this.result = result;
  }
}

/** The same context, with nothing in it that acts. */
export function dryContext(context: RunContext): RunContext {
  let result: unknown = null;
  function end(): never {
    throw new DryRunEnds(result);
  }
  const dry = {
    answerIfDry(answer: unknown) {
      result = answer;
    },
    step: (...args: Parameters<OpContext['step']>) =>
      verbTraits(args[2]).read_only ? context.step(...args) : end(),
    async commit(
      _name: string,
      commands: readonly Command[],
      _undo?: unknown,
      extra: readonly Command[] = [],
    ) {
      const foreseen = context.state.foresee({
        type: 'batch',
        time: context.wall(),
        commands: [...commands, ...extra],
      });
      if (!foreseen.ok)
        throw opErrorOfRefusal(new CommandRefused(foreseen.error.code, foreseen.error.message));
      return end();
    },
    commitNow: end,
    pointOfNoReturn: end,
    sleep: end,
    ports: { ...context.ports, barLease: end, removeMember: end },
  };
  return { ...context, ...dry };
}

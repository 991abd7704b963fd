/**
 * A dry run is the opcode itself up to its first act: it learns, decides, and asks nodes what they have, and
 * ends well where it would begin to change something. So it refuses what the real one would.
 */

import type { Command } from '../../config/commands.ts';
import { jobKey } from '../../config/keys.ts';
import type { OpContext } from '../types.ts';
import { verbTraits } from '../verbs/node-verbs.ts';
import type { RunContext } from './op-context.ts';
import { opErrorOfRefusal } from './op-result.ts';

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

/** For checks that the real job leaves to its acts, or to the jobs that it submits. */
export const isDryRun = ({ state, job, op }: RunContext): boolean =>
  state.get('jobs', jobKey(job))?.ops[op]?.input['dry_run'] === true;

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
      if (!foreseen.ok) throw opErrorOfRefusal(foreseen.error);
      // A job reserves its quota before it has made all of its checks.
      return commands.length === 1 && commands[0]?.type === 'quota-hold' ? [null] : end();
    },
    commitNow: end,
    pointOfNoReturn: end,
    sleep: end,
    ports: { ...context.ports, barLease: end, removeMember: end },
  };
  return { ...context, ...dry };
}

/**
 * Implements dry runs. A dry run executes the real opcode, including its checks and its read-only node calls,
 * and ends successfully just before the first change. It therefore rejects the same requests as a real run
 * would up to that point. What the opcode intends from there on is previewed (dry-run-report.ts).
 */

import type { Command } from '../../config/commands.ts';
import { jobKey } from '../../config/keys.ts';
import type { Intention } from '../preview/preview-types.ts';
import type { OpContext } from '../types.ts';
import { verbTraits } from '../verbs/node-verbs.ts';
import type { RunContext } from './op-context.ts';
import { opErrorOfRefusal } from './op-result.ts';

/** Thrown to end a dry run where the op would make its first change. It does not indicate a failure. */
export class DryRunEnds extends Error {
  /** The result that the op reports. */
  readonly result: unknown;
  readonly intention: Intention | null;
  constructor(result: unknown, intention: Intention | null) {
    super('this was a dry run');
    this.name = 'DryRunEnds';
    this.result = result;
    this.intention = intention;
  }
}

/**
 * Lets an opcode make extra checks in a dry run, which a real run leaves to its later steps or to its child
 * jobs.
 */
export const isDryRun = ({ is_dry }: RunContext): boolean => is_dry;

/** Whether this is a dry run whose previous op would have stopped the instance in a real run. */
export function followsDryShutdown(ctx: RunContext, instance_uuid: string): boolean {
  const previous = ctx.state.get('jobs', jobKey(ctx.job))?.ops[ctx.op - 1]?.input;
  return (
    isDryRun(ctx) && previous?.OP_ID === 'OP_INSTANCE_SHUTDOWN' && previous['instance_uuid'] === instance_uuid
  );
}

/** Wraps a context so that every operation that would change something ends the dry run instead. */
export function dryContext(context: RunContext): RunContext {
  let result: unknown = null;
  let intention: Intention | null = null;
  function end(): never {
    throw new DryRunEnds(result, intention);
  }
  const dry = {
    is_dry: true,
    intend(given: Intention) {
      intention = given;
    },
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
      // A quota reservation does not end the dry run, because a job reserves its quota before it has made all
      // of its checks.
      return commands.length === 1 && commands[0]?.type === 'quota-hold' ? [null] : end();
    },
    commitNow: end,
    pointOfNoReturn: end,
    sleep: end,
    ports: { ...context.ports, barLease: end, removeMember: end },
  };
  return { ...context, ...dry };
}

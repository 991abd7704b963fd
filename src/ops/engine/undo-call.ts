/**
 * Sends one undo call to a node, which reverts a step (one recorded action) of a failed or canceled job. The
 * call is retried until it succeeds, the node is lost, or it has failed too often, because every job must
 * end. The caller chooses the step and records the outcome.
 */

import { backoffDelay } from '../../runtime/backoff.ts';
import { NodeCallError, type StepKey } from '../types.ts';
import type { VerbName } from '../verbs/node-verbs.ts';
import { EngineStopped } from './op-result.ts';
import { messageOf, type Session } from './session.ts';

/**
 * How many attempts an undo call gets before it is given up with a warning. The delay starts at 250 ms and
 * doubles, which makes 4 s in total.
 */
const undo_tries = 5;

export type UndoOutcome =
  | { readonly status: 'done'; readonly result: unknown }
  | { readonly status: 'failed' | 'node-lost'; readonly why: string };

/**
 * Calls the node to undo the step that `key` identifies. That step must already be recorded at the Raft log
 * index `index`. Rejects only with {@link EngineStopped}.
 */
export async function callUndo(
  session: Session,
  node: string,
  key: StepKey,
  index: number,
  verb: VerbName,
  args: unknown,
): Promise<UndoOutcome> {
  for (let attempt = 1; ; attempt++) {
    try {
      const call = session.ports.call(node, key, index, verb, args, () => undefined, session.signal);
      return { status: 'done', result: await session.wait(call) };
    } catch (error) {
      if (error instanceof EngineStopped) throw error;
      const lost = error instanceof NodeCallError && error.code === 'node-lost';
      if (lost || attempt >= undo_tries)
        return { status: lost ? 'node-lost' : 'failed', why: messageOf(error) };
      await session.pause(backoffDelay(250, Infinity, attempt - 1));
    }
  }
}

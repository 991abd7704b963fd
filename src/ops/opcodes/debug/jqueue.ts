/** An opcode for testing the job queue. It logs the given messages, and fails if requested. */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, idle, listOf, optional, parser, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';

/**
 * In Ganeti, the `notify_*` parameters make the job report its progress to the test through a socket on the
 * master.
 */
const seen = 'job watchers receive every change, so no notification is needed';

const parse = parser({
  log_messages: optional(listOf(text, 1_000), []),
  fail: optional(flag, false),
  notify_waitlock: idle(seen, false),
  notify_exec: idle(seen, false),
});

export const testJqueue: Opcode<{ readonly log_messages: readonly string[]; readonly fail: boolean }> = {
  id: 'OP_TEST_JQUEUE',
  version: 1,
  rights: 'internal',
  parse: (input) => parse(input),
  summary: () => summary('OP_TEST_JQUEUE', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, { log_messages, fail }) {
    for (const message of log_messages) await ctx.log(message);
    if (fail) throw new OpError('OpExecError', 'failed as requested');
    return true;
  },
};

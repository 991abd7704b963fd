/** An opcode for testing clients. It logs the given messages, and then returns the given result or fails. */
import { anything, flag, listOf, nullable, only, parser, shorten, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';

const parse = parser({
  result: nullable(anything),
  messages: nullable(listOf(text, 100)),
  fail: nullable(flag),
  // Submitting further jobs is refused, because they would bypass the permission checks and the encryption of
  // secrets.
  submit_jobs: only(false, []),
});

export const testDummy: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_TEST_DUMMY',
  version: 1,
  rights: 'internal',
  parse,
  summary: () => summary('OP_TEST_DUMMY', null),
  locks: () => [],
  async run(ctx, { result, messages, fail }) {
    for (const message of messages ?? []) await ctx.log(message);
    if (fail) throw new OpError('OpExecError', `failed as requested: ${shorten(result)}`);
    return result;
  },
};

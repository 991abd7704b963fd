/** A job that says and answers what it is told to, for tests of clients. */
import { anything, flag, listOf, nullable, only, parser, shorten, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';

const parse = parser({
  result: nullable(anything),
  messages: nullable(listOf(text, 100)),
  fail: nullable(flag),
  // They would get past what is done to a submission: rights, the sealing of secrets.
  submit_jobs: only(false, []),
});

/** Answers `result`. */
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

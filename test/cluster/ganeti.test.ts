/**
 * A real Ganeti beside Skein: both are asked the same over the remote API and told the same on the command line, good and
 * bad. What they answer otherwise is in `test/conformance/ganeti/differences.ts`, with the reason, or an error.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../../cli/lab/host.ts';
import { rounds } from '../conformance/ganeti/api-calls.ts';
import { askAll, runAll } from '../conformance/ganeti/ask-both.ts';
import { acts, looks } from '../conformance/ganeti/commands.ts';
import { contrast } from '../conformance/ganeti/contrast.ts';
import { differences } from '../conformance/ganeti/differences.ts';
import { ganetiPeer, type Peer, skeinPeer } from '../conformance/ganeti/peer.ts';
import { NoGanetiError, startGaneti } from '../conformance/ganeti/real-ganeti.ts';
import { table_differences } from '../conformance/ganeti/table-differences.ts';
import { findAll, tablesOf } from '../conformance/ganeti/tables.ts';
import { withLab } from './support.ts';

const questions = [
  ...rounds.flat().map(({ method, path, body, text, user }) => {
    const sent = text ?? (body === undefined ? '' : JSON.stringify(body));
    return [method, path, sent, user].filter(Boolean).join(' ');
  }),
  ...[...looks, ...acts].map(({ line }) => line),
];

const answers = async (peer: Peer): Promise<readonly unknown[]> => [
  ...(await askAll(peer, rounds)),
  ...(await runAll(peer, looks, 2)),
  ...(await runAll(peer, acts)),
];

/** Each of the lines has a reason, and each reason a line. */
function assertMeant(lines: readonly string[], meant: typeof differences): void {
  const unexplained = lines.filter((line) => !meant.some(([pattern]) => pattern.test(line)));
  assert.deepEqual(unexplained, []);
  const gone = meant.filter(([pattern]) => !lines.some((line) => pattern.test(line)));
  assert.deepEqual(gone, [], 'listed as different, and alike');
}

test('Skein answers as a real Ganeti does', { timeout: 590_000 }, async (t) => {
  const real = await startGaneti().catch((error: Error) => error);
  if (real instanceof NoGanetiError && !process.env.CI) return t.skip(real.message);
  if (real instanceof Error) throw real;
  t.after(() => real.close());
  await t.test('all that its tables name is known', async (t) => {
    const found = await findAll(await tablesOf(real));
    const kinds = [...Map.groupBy(found, ([kind]) => kind)];
    t.diagnostic(kinds.map(([kind, { length }]) => `${length} ${kind}s`).join(', '));
    assert.equal(kinds.length, 7, 'none of its tables is empty');
    assertMeant(
      found.flatMap(([kind, name, unlike]) => unlike.map((text) => `${kind} ${name} | ${text}`)),
      table_differences,
    );
  });
  const daemon = [join(packageRoot(), 'bin', 'skeind'), '--rapi-require-authentication'];
  const lab = await withLab(t, { nodes: 1, namespaces: false, daemon });
  const [theirs, ours] = await Promise.all([answers(ganetiPeer(real)), skeinPeer(lab).then(answers)]);
  t.diagnostic(`${questions.length} questions`);
  assertMeant(
    questions.flatMap((question, at) =>
      contrast(theirs[at], ours[at]).map((difference) => `${question} | ${difference}`),
    ),
    differences,
  );
});

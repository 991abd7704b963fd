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

test('Skein answers as a real Ganeti does', { timeout: 590_000 }, async (t) => {
  const real = await startGaneti().catch((error: Error) => error);
  if (real instanceof NoGanetiError && !process.env.CI) return t.skip(real.message);
  if (real instanceof Error) throw real;
  t.after(() => real.close());
  const daemon = [join(packageRoot(), 'bin', 'skeind'), '--rapi-require-authentication'];
  const lab = await withLab(t, { nodes: 1, namespaces: false, daemon });
  const [theirs, ours] = await Promise.all([answers(ganetiPeer(real)), skeinPeer(lab).then(answers)]);
  const seen = new Set<string>();
  const unexplained = questions.flatMap((question, at) =>
    contrast(theirs[at], ours[at]).flatMap((difference) => {
      const line = `${question} | ${difference}`;
      const known = differences.filter(([pattern]) => pattern.test(line));
      for (const [pattern] of known) seen.add(pattern.source);
      return known.length > 0 ? [] : [line];
    }),
  );
  t.diagnostic(`${questions.length} questions`);
  assert.deepEqual(unexplained, []);
  const gone = differences.filter(([pattern]) => !seen.has(pattern.source));
  assert.deepEqual(gone, [], 'listed as different, and alike');
});

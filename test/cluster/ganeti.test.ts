/**
 * Sends the same valid and invalid requests to a real Ganeti and to Skein, over the remote API and on the
 * command line. Every difference must be listed with its reason in `test/conformance/ganeti/differences.ts`.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answersOf, differencesOf, questions } from '../conformance/ganeti/compare.ts';
import { differences } from '../conformance/ganeti/differences.ts';
import { ganetiPeer, skeinPeer } from '../conformance/ganeti/peer.ts';
import { readBack } from '../conformance/ganeti/read-back.ts';
import { NoGanetiError, startGaneti } from '../conformance/ganeti/real-ganeti.ts';
import { table_differences } from '../conformance/ganeti/table-differences.ts';
import { findAll, tablesOf } from '../conformance/ganeti/tables.ts';
import { installed } from './installation.ts';
import { withLab } from './support.ts';

/**
 * Asserts that every difference in `lines` is listed in `meant`, and that every listed difference still
 * occurs.
 */
function assertMeant(lines: readonly string[], meant: typeof table_differences): void {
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
  const daemon = [installed('skeind'), '--rapi-require-authentication'];
  const lab = await withLab(t, { nodes: 1, namespaces: false, daemon });
  const [theirs, ours] = await Promise.all([answersOf(ganetiPeer(real)), skeinPeer(lab).then(answersOf)]);
  t.diagnostic(`${questions.length} questions`);
  await t.test('every difference is listed, and every listed one is there', () => {
    const found = new Set(differencesOf(theirs, ours));
    const listed = new Set(
      differences.flatMap(({ asked, differs }) =>
        asked.flatMap((question) => differs.map((difference) => `${question} | ${difference}`)),
      ),
    );
    assert.deepEqual(
      { unexplained: [...found.difference(listed)], gone: [...listed.difference(found)] },
      { unexplained: [], gone: [] },
    );
  });
  await t.test('its programs read the files that Skein writes in their formats', () => readBack(real, lab));
});

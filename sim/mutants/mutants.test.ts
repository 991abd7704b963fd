/**
 * Tests the mutants (deliberate bugs): every patch must match exactly once and give code that still loads,
 * and the simulator must detect the mutants that are quickest to find.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { filesOf, PatchError, patched } from './mutant.ts';
import { oracleOf } from './oracle-names.ts';
import { mutants } from './table.ts';

const root = new URL('../../', import.meta.url);
const sourceOf = (file: string) => readFileSync(new URL(file, root), 'utf8');

function run(...args: readonly string[]): { readonly status: number | null; readonly text: string } {
  const script = fileURLToPath(new URL('sim/run-mutants.ts', root));
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], { encoding: 'utf8' });
  return { status, text: stdout + stderr };
}

/**
 * With this hook, importing `file.ts?mutant=NAME` loads a patched copy of the file beside the real module.
 */
registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const { href, searchParams } = new URL(url);
    const name = searchParams.get('mutant');
    const mutant = mutants.find((one) => one.name === name);
    if (mutant === undefined) return loaded;
    const file = href.slice(root.href.length).replace(/\?.*$/, '');
    return { ...loaded, source: patched(file, sourceOf(file), mutant.edits) };
  },
});

for (const mutant of mutants) {
  test(`the patch of mutant ${mutant.name} applies and loads`, async () => {
    for (const file of filesOf(mutant)) {
      assert.notEqual(patched(file, sourceOf(file), mutant.edits), sourceOf(file));
      await import(new URL(`${file}?mutant=${mutant.name}`, root).href);
    }
  });
}

test('there are at least 30 mutants, each with a unique name and a description of its danger', () => {
  assert.ok(mutants.length >= 30, `${mutants.length} mutants`);
  assert.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length);
  for (const { name, danger } of mutants) assert.match(danger, /^[A-Z].{20,}\.$/, name);
});

test('a patch fails if its search text is missing or occurs twice', () => {
  const edit = (find: string) => [{ file: 'a.ts', find, replace: 'x' }];
  assert.equal(patched('a.ts', 'one two', edit('two')), 'one x');
  assert.equal(patched('b.ts', 'one two', edit('two')), 'one two');
  assert.throws(() => patched('a.ts', 'one two', edit('three')), PatchError);
  assert.throws(() => patched('a.ts', 'two two', edit('two')), PatchError);
});

test('the simulator detects two mutants, and reports no violation in the real code', () => {
  const { status, text } = run(
    '--mutant',
    'no-check-quorum',
    '--mutant',
    'vote-answered-before-sync',
    '--base',
    '7',
    '--seeds',
    '20',
  );
  assert.equal(status, 0, text);
  assert.match(text, /no-check-quorum +scenes +scene: nobody answers the leader/);
  assert.match(text, /vote-answered-before-sync +raft +promise left early/);
  assert.match(text, /2 of 2 killed/);
  assert.equal(text.match(/the real code +\w+ +- /g)?.length, 2, text);
});

test('the run fails if a mutant survives', () => {
  // The number of seeds and the time budget are too small to detect this mutant.
  const { status, text } = run(
    '--mutant',
    'joint-skipped',
    '--base',
    '1',
    '--seeds',
    '1',
    '--budget',
    '0.001',
  );
  assert.equal(status, 1, text);
  assert.match(text, /SURVIVED joint-skipped/);
});

test('violations are named after the oracle that found them', () => {
  assert.equal(oracleOf('O1: instance i1 runs on n1 while it runs on n2 (at 5 ms)'), 'O1');
  assert.equal(oracleOf('members 1 and 2 both lead term 3\nnode sim'), 'one leader a term');
  assert.equal(oracleOf('member 3 ended itself: an invariant is broken: entry 4'), 'assertion of the core');
});

test('every scenario that a mutant names exists', () => {
  const named = mutants.flatMap(({ scenario }) => scenario ?? []);
  assert.deepEqual(
    named.filter((name) => !existsSync(new URL(`../scenarios/${name}`, import.meta.url))),
    [],
  );
});

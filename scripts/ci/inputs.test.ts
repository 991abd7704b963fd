import assert from 'node:assert/strict';
import { chmodSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { needsPrograms } from '../../src/drivers/testing/needs.ts';
import type { TestFile } from '../../test/plan.ts';
import { readInputs } from './inputs.ts';
import { checkoutFor } from './testing/fixtures.ts';

const skip = await needsPrograms('git');
const contents = {
  '.gitignore': 'dist\n',
  'README.md': '',
  'docs/guide/lvm.md': '',
  'docs/guide/xen.md': '',
  'docs/runbooks/disk-full.md': '',
  'src/product.ts': "const runbook = 'docs/runbooks/disk-full.md';",
  'src/product.test.ts': "import './product.ts';",
  'src/testing/fake.ts': "import '../../test/indirect.ts';",
  'test/a.test.ts': "import './support/lab.ts'; import '../src/product.ts'; import './plan.ts';",
  'test/b.test.ts': "read(new URL('../docs/guide/lvm.md')); import '../src/testing/fake.ts';",
  'test/c.test.ts': "import '../bench/load.ts';",
  'bench/load.ts': '',
  'bench/idle.ts': '',
  'sim/mutants/raft.ts': '',
  'test/indirect.ts': '',
  'test/plan.ts': "'test/b.test.ts': {}",
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the text of a source file
  'test/support/lab.ts': 'start(`${checkout}/test/server.ts`);',
  'test/server.ts': '',
  'test/script.sh': '',
};
const files: Record<string, TestFile> = {
  a: { path: 'test/a.test.ts', covers: [] },
  b: { path: 'test/b.test.ts', covers: [] },
  c: { path: 'test/c.test.ts', covers: [], pages: ['docs/guide/*'] },
  quick: { path: 'quick', covers: [], pages: ['**/*.md'], parts: ['src/product.test.ts'] },
};

function example(t: TestContext) {
  const checkout = checkoutFor(t);
  checkout.git('init', '-q');
  for (const [path, text] of Object.entries(contents)) checkout.write(path, text);
  const read = () => readInputs(checkout.root)!;
  /** Returns the files whose keys the change has altered, and `seed` if it has altered the seed. */
  function invalidatedBy(change: () => void): string {
    const before = read();
    change();
    const after = read();
    const names = Object.keys(files).filter(
      (name) => before.keyOf(files[name]!) !== after.keyOf(files[name]!),
    );
    return [...names, ...(before.seed === after.seed ? [] : ['seed'])].join(' ');
  }
  const editing = (path: string) =>
    invalidatedBy(() => checkout.write(path, `${contents[path] ?? ''} edited`));
  return { ...checkout, read, invalidatedBy, editing };
}

test('a changed page invalidates only the tests that read it', { skip }, (t) => {
  const { editing } = example(t);
  assert.equal(editing('README.md'), 'quick');
  assert.equal(editing('docs/runbooks/disk-full.md'), 'quick');
  assert.equal(editing('docs/guide/lvm.md'), 'b c quick');
  assert.equal(editing('docs/guide/ceph.md'), 'c quick');
});

test('a corrected test invalidates only itself, and a support file only its users', { skip }, (t) => {
  const { editing } = example(t);
  assert.equal(editing('test/b.test.ts'), 'b');
  assert.equal(editing('src/product.test.ts'), 'quick');
  assert.equal(editing('test/support/lab.ts'), 'a');
  assert.equal(editing('test/server.ts'), 'a');
  assert.equal(editing('test/indirect.ts'), 'b');
  assert.equal(editing('test/plan.ts'), 'a');
});

test('a changed benchmark or mutant invalidates only the tests that import it', { skip }, (t) => {
  const { editing } = example(t);
  assert.equal(editing('bench/load.ts'), 'c');
  assert.equal(editing('bench/idle.ts'), '');
  assert.equal(editing('sim/mutants/raft.ts'), '');
});

test('any other changed, new or deleted file invalidates every test and changes the seed', { skip }, (t) => {
  const { root, git, editing, invalidatedBy } = example(t);
  git('add', '--all');
  const all = 'a b c quick seed';
  assert.equal(editing('src/product.ts'), all);
  assert.equal(editing('src/new.ts'), all);
  assert.equal(editing('test/script.sh'), all);
  assert.equal(
    invalidatedBy(() => chmodSync(join(root, 'test/script.sh'), 0o755)),
    all,
  );
  assert.equal(
    invalidatedBy(() => rmSync(join(root, 'src/product.ts'))),
    all,
  );
});

test('a commit, the record and ignored files invalidate nothing', { skip }, (t) => {
  const { git, editing, invalidatedBy } = example(t);
  assert.equal(editing('test/record.jsonl'), '');
  assert.equal(editing('dist/agent.mjs'), '');
  assert.equal(
    invalidatedBy(() => git('add', 'test')),
    '',
  );
  assert.equal(
    invalidatedBy(() => git('commit', '-qm', 'First')),
    '',
  );
});

test('checkouts with the same contents have the same keys, and other directories have none', {
  skip,
}, (t) => {
  assert.equal(example(t).read().keyOf(files.a!), example(t).read().keyOf(files.a!));
  assert.equal(readInputs(checkoutFor(t).root), undefined);
});

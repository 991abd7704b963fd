import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkTemplateNames } from './template-names.ts';

const linesOf = (source: string, path = 'src/ops/example.ts'): readonly number[] =>
  checkTemplateNames(path, source).map(({ line }) => line);

test('comparisons, lists, constants and keys with a template name are refused', () => {
  for (const source of [
    "if (disk.dev_type === 'file') return;",
    "const mirror_template = 'mirror';",
    'const kinds = new Set(["rbd"]);',
    'const movable = { sharedfile: true };',
    "switch (kind) { case 'diskless': }",
  ])
    assert.deepEqual(linesOf(`\n${source}`), [2], source);
});

test('comments, messages, field names and ordinary words pass', () => {
  for (const source of [
    "// The template 'sharedfile' is shared.",
    'const text = "use the template \'sharedfile\'";',
    "type Part = Pick<Disk, 'dev_type' | 'mirror'>;",
    "const node = { driver: 'file', mirror: null };",
  ])
    assert.deepEqual(linesOf(source), [], source);
});

test('names are allowed in the table, the drivers, the mappings to Ganeti and tests', () => {
  const source = "const template = 'sharedfile';";
  for (const path of [
    'src/config/disk-templates.ts',
    'src/drivers/storage/registry.ts',
    'src/drivers/storage/file/driver.ts',
    'src/ganeti/disks.ts',
    'src/ops/example.test.ts',
  ])
    assert.deepEqual(linesOf(source, path), [], path);
  assert.deepEqual(linesOf(source, 'src/drivers/storage/types.ts'), [1]);
  assert.deepEqual(linesOf(source, 'src/placement/balance/balance.ts'), [1]);
  assert.deepEqual(linesOf("const template = 'drbd';", 'src/placement/balance/balance.ts'), [1]);
  assert.deepEqual(linesOf(source, 'src/ganeti/way-back.ts'), [1]);
});

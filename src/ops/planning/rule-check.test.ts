/**
 * Tests placement rules in tags. A rule that is malformed or cannot be satisfied is refused when it is set.
 * If such a rule already exists, it blocks no operation.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';

function begin() {
  const world = createFakeWorld();
  for (const [at, name] of ['a', 'b'].entries()) world.addInstance(name, { node: node_uuid(at + 1) });
  const engine = lead(world, 1);
  const run = async (op: OpInput) => {
    const id = world.submitWith({}, op);
    await settle(world, () => ended(world, id));
    const { status, ops } = world.job(id);
    return `${status} ${JSON.stringify(ops[0]?.result)} ${JSON.stringify(ops[0]?.log)}`;
  };
  const tag = (kind: string, name: string, ...tags: string[]) =>
    run({ OP_ID: 'OP_TAGS_SET', kind, name, tags });
  const create = (name: string, tags: readonly string[] = []) =>
    run({
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: name,
      mode: 'create',
      disk_template: 'diskless',
      disks: [],
      nics: [],
      beparams: { memory: 128 },
      tags,
    });
  return { world, engine, run, tag, create };
}

test('a rule that cannot be read, or be kept beside the others, is refused with the object, the tag and what was expected', async () => {
  const { world, engine, tag, create } = begin();
  const table: readonly (readonly [string, string, string, RegExp])[] = [
    [
      'instance',
      'a',
      'skein:affinity:perhaps:x',
      /instance a has the tag skein:affinity:perhaps:x: expected skein:affinity:must/,
    ],
    [
      'instance',
      'a',
      'skein:node:must:n9',
      /instance a has the tag .*n9: expected a node name, but there is no node n9/,
    ],
    [
      'instance',
      'a',
      'skein:anti-affinity:must:x@rack',
      /expected a failure domain level in use \(node\), but no node has rack/,
    ],
    ['cluster', '', 'skein:domain:rack:r1:in:rack:r1', /put rack r1 inside itself/],
  ];
  for (const [kind, name, bad, text] of table) {
    const outcome = await tag(kind, name, bad);
    assert.match(outcome, /^error /, bad);
    assert.match(outcome, text);
  }
  assert.match(await tag('instance', 'a', 'skein:affinity:must:x'), /^success/);
  assert.match(await tag('instance', 'b', 'skein:affinity:must:x'), /^success/);
  assert.match(
    await tag('instance', 'b', 'skein:anti-affinity:must:x'),
    /^error .*must be together .* and must be apart/,
  );
  assert.match(
    await create('c', ['skein:node:must:n9']),
    /^error .*instance c has the tag .*there is no node n9/,
  );
  assert.deepEqual(world.state.list('instances').find(({ name }) => name === 'b')?.tags, [
    'skein:affinity:must:x',
  ]);
  engine.stop();
});

test('a rule that has lost what it names holds up nobody, and the others go on', async () => {
  const { engine, run, tag, create } = begin();
  assert.match(await tag('node', 'n3', 'skein:domain:rack:r3'), /^success/);
  assert.match(await tag('instance', 'a', 'skein:within:must:rack:r3'), /^success/);
  const gone = { OP_ID: 'OP_TAGS_DEL', kind: 'node', name: 'n3', tags: ['skein:domain:rack:r3'] };
  assert.match(await run(gone), /^success .*placement ignores these rules: instance a has the tag/);
  const apart = ['skein:anti-affinity:must:web'];
  for (const name of ['w1', 'w2', 'w3']) assert.match(await create(name, apart), /^success/, name);
  assert.match(await create('w4', apart), /^error .*anti-affinity:must:web/);
  engine.stop();
});

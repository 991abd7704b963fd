/**
 * Submits every opcode as an administrator of one project, with the names and UUIDs of others' objects in
 * every parameter. A twin cluster without those objects must give the same answers.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../../config/model.ts';
import { member_ops } from '../../../../ops/members/member-ops.ts';
import { opcodes } from '../../../../ops/opcodes/registry.ts';
import { paramsOf } from '../../../../ops/params.ts';
import type { FakeWorld } from '../../../../ops/testing/fake-world.ts';
import { closed_opcodes, member_cases } from './testing/member-cases.ts';
import { addNeighbors, asMember, asRoot, worldOfOneTenant } from './testing/tenant-world.ts';

const tables = [
  'instances',
  'disks',
  'snapshots',
  'images',
  'security_groups',
  'networks',
  'groups',
  'backup_targets',
  'backup_schedules',
  'projects',
  'device_pools',
] as const;
const objectsOf = ({ state }: FakeWorld) =>
  tables.flatMap<{ name: string | null; uuid?: string }>((table) => state.list(table));
const foreignObjects = (world: FakeWorld) =>
  objectsOf(world).filter(({ name }) => /^(other|loose)/.test(name ?? ''));

const sample = await addNeighbors(await worldOfOneTenant());
const foreign_words = [
  'other-vm',
  'LOOSE-VM',
  'other-nic',
  ...foreignObjects(sample).flatMap(({ name, uuid }) => [name!, uuid ?? []].flat()),
];
/** Members may use these, but not change them. */
const shared_words = ['loose-image', 'loose-group'];

type Variant = readonly [path: string, withWord: (word: string) => unknown];

/** Returns a variant of the value for each position at which it has or could have a string. */
function variants(value: unknown, path: string): readonly Variant[] {
  if (value === null || typeof value === 'string')
    return [[path, (word) => (value?.includes('group:') ? value.replace('own-group', word) : word)]];
  if (typeof value !== 'object') return [[path, (word) => word]];
  return Object.entries(value).flatMap(([key, inner]) =>
    (key === 'OP_ID' ? [] : variants(inner, `${path}.${key}`)).map(
      ([at, withWord]): Variant => [
        at,
        (word) => Object.assign(structuredClone(value), { [key]: withWord(word) }),
      ],
    ),
  );
}

function parses(op: OpInput): boolean {
  try {
    return opcodes.get(op.OP_ID)!.parse(op) !== undefined;
  } catch {
    return false;
  }
}

async function twins(prepare: readonly OpInput[]): Promise<readonly [FakeWorld, FakeWorld]> {
  const [full, alone] = [await addNeighbors(await worldOfOneTenant()), await worldOfOneTenant()];
  // Advance the second cluster's UUID generator, so that both generate the same UUIDs from here on.
  const [last, ports] = [full.ports().uuid(), alone.ports()];
  while (ports.uuid() !== last);
  for (const world of [full, alone]) await asRoot(world, ...prepare);
  return [full, alone];
}

test('every opcode, and every parameter that a role allows, has a case', () => {
  const open = Map.groupBy(
    member_cases.map(([op]) => op),
    ({ OP_ID }) => OP_ID,
  );
  assert.deepEqual([...open.keys(), ...closed_opcodes].sort(), [...opcodes.keys()].sort());
  for (const [id, { params }] of member_ops)
    for (const key of Object.keys(params))
      assert.ok(
        open.get(id)?.some((op) => key in op),
        `${id} has no case with ${key}`,
      );
});

test('all other opcodes and parameters are refused, whatever they name', async () => {
  // Only a route submits the opcodes that query several objects, and it always passes a list.
  const lists = { instances: ['own-vm'], nodes: ['n1'] };
  const ops = [...closed_opcodes.map((OP_ID) => ({ OP_ID, ...lists })), ...member_cases.map(([op]) => op)];
  for (const op of ops) {
    const allowed = member_ops.get(op.OP_ID)?.params;
    if (!allowed) assert.match(await asMember(sample, op), /^403 /);
    // The parser of this opcode refuses every input, so it has no table of parameters.
    if (op.OP_ID === 'OP_NODE_ADD') continue;
    for (const [key, param] of Object.entries(paramsOf(opcodes.get(op.OP_ID)!))) {
      if (allowed && (key in allowed || ['dry_run', 'comment', 'skein_if_primary', 'project'].includes(key)))
        continue;
      const values = ['missing', 'own-vm', ...foreign_words].flatMap((word) => [word, [word]]);
      const valid = [...values, true, false, 7, { key: 'value' }].filter(
        (value) => !allowed || ![undefined, param.fallback].includes(param.read(value)),
      );
      const answers = new Set<string>();
      for (const value of valid)
        answers.add(await asMember(sample, { ...op, [key]: key in lists ? [value].flat() : value }));
      for (const answer of answers)
        assert.match(answer, /^403 .*only a cluster administrator/, `${op.OP_ID} ${key}: ${answer}`);
      assert.ok(answers.size <= 1);
    }
  }
});

for (const [index, [own, ...prepare]] of member_cases.entries())
  test(`${own.OP_ID} works on the project's objects and on no others (case ${index})`, async () => {
    let [full, alone] = await twins(prepare);
    for (const [path, withWord] of variants(own, own.OP_ID)) {
      const before = foreignObjects(full);
      let has_changed = false;
      for (const word of foreign_words) {
        const op = withWord(word) as OpInput;
        const uses_shared =
          shared_words.includes(word) && /(os-i\w+|\.firewall|(allow|drop|disk_images)\.0)$/.test(path);
        if (uses_shared || !parses(op)) continue;
        const first_call = full.calls.length;
        const answer = await asMember(full, op);
        const is_new_name =
          /(new_name|(CREATE|instances\.0)\.instance_name|ADD\.(image|firewall|schedule)_name)$/.test(path);
        if (!(is_new_name && /^409 |already exists/.test(answer)))
          assert.equal(answer, await asMember(alone, op), `${path}=${word}: ${answer}`);
        for (const { verb, args } of full.calls.slice(first_call)) {
          const others = JSON.stringify([args['instance'], args['disk'], args['snapshot'], args['owner']]);
          assert.ok(!before.some(({ uuid }) => others.includes(`"${uuid}"`)), `${path}=${word}: ${verb}`);
          if (/^backup\.(?!create)/.test(verb))
            assert.equal(args['project'], full.state.get('projects', 'shop')!.uuid);
        }
        has_changed ||= answer.startsWith('success');
      }
      const after = new Set(objectsOf(full));
      assert.deepEqual(
        before.filter((object) => !after.has(object)),
        [],
        path,
      );
      if (has_changed) [full, alone] = await twins(prepare);
    }
    const lower = /IMAGE|FIREWALL|PROJECT|SCHEDULE|PRUNE/.test(own.OP_ID) ? 'operator' : 'viewer';
    assert.match(await asMember(full, own, { shop: lower }), /^403 .*needs the role/);
    const answer = await asMember(full, own, { shop: lower === 'viewer' ? 'operator' : 'admin' });
    assert.match(answer, /^success/);
    assert.doesNotMatch(answer, /other-|loose-/);
  });

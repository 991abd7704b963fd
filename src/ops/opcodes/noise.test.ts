/**
 * Fuzzes the parameters of every opcode, as a client of the remote or the local API could send them. Each
 * input must be parsed or refused with a clear message. The seed is fixed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceAdd, stateWith, three_nodes } from '../../config/testing/fixtures.ts';
import { randomFrom } from '../../placement/model/random.ts';
import { fullNames } from '../engine/full-names.ts';
import { gatherJob } from '../engine/submission.ts';
import { OpError } from '../types.ts';
import { opcodes } from './registry.ts';

const rounds = 15;
const most_tries = 25;
const seed = 20_261_223;

const scalars = [
  null,
  true,
  false,
  0,
  1,
  -1,
  0.5,
  4096,
  2 ** 53,
  1e308,
  '',
  ' ',
  '1',
  '4g',
  'yes',
  'none',
  'auto',
  'web',
  'node1',
  'node2',
  'default',
  'add',
  'remove',
  'create',
  'import',
  'diskless',
  'sharedfile',
  'hard',
  'instance',
  'cluster',
  'all',
  '10.0.0.0/24',
  '::',
  'aa:00:00:00:00:01',
  '__proto__',
  '../x',
  'a\nb',
  '\0',
  '\ud800',
  'x'.repeat(5_000),
  '(a+)+$',
  '==',
];
const keys = [
  '0',
  '-1',
  'size',
  'mode',
  'memory',
  'maxmem',
  'link',
  'ip',
  'network',
  'minmax',
  'constructor',
  '',
];

const create = {
  instance_name: 'new',
  mode: 'create',
  disk_template: 'sharedfile',
  disks: [{ size: 1024 }],
  nics: [{}],
  os_type: 'noop',
  pnode: 'node1',
  hypervisor: 'fake',
  beparams: { memory: 16 },
};
/**
 * Valid parameters for opcodes whose first checks random values would never pass. Half of the rounds start
 * from these.
 */
const good: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  OP_INSTANCE_CREATE: create,
  OP_INSTANCE_MULTI_ALLOC: { instances: [{ ...create, OP_ID: 'OP_INSTANCE_CREATE' }] },
  OP_INSTANCE_GROW_DISK: { instance_name: 'web', disk: 0, amount: 1024 },
  OP_INSTANCE_REPLACE_DISKS: { instance_name: 'web', mode: 'replace_on_secondary', disks: [] },
  OP_INSTANCE_MOVE: { instance_name: 'web', target_node: 'node2' },
  OP_INSTANCE_REBOOT: { instance_name: 'web', reboot_type: 'hard' },
  OP_INSTANCE_SET_PARAMS: { instance_name: 'web', beparams: { memory: 32 } },
  OP_NODE_SET_PARAMS: { node_name: 'node2', drained: true },
  OP_BACKUP_EXPORT: { instance_name: 'web', mode: 'local', target_node: 'node2' },
  OP_NETWORK_ADD: { network_name: 'lan', network: '10.0.0.0/24' },
  OP_NETWORK_CONNECT: {
    network_name: 'lan',
    group_name: 'default',
    network_mode: 'bridged',
    network_link: 'br0',
  },
  OP_IMAGE_ADD: { image_name: 'debian-13', source: 'debian/13' },
  OP_BACKUP_TARGET_ADD: { target: 'vault', kind: 'shared', location: '/srv/backups' },
  OP_BACKUP_SCHEDULE_ADD: { schedule_name: 'nightly', target: 'vault', at: '02:30', all: true },
  OP_POOL_ADD: { pool_name: 'fast', kind: 'dir', location: '/srv/nvme' },
  OP_NODE_EVACUATE: { node_name: 'node1', mode: 'all' },
  OP_OOB_COMMAND: { node_names: ['node1'], command: 'health' },
  OP_TEST_ALLOCATOR: { direction: 'in', mode: 'relocate', name: 'web' },
};

test('whatever an opcode is given, it is read or refused in words, and nothing else happens', (t) => {
  const random = randomFrom(seed);
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  const some = <T>(make: () => T): readonly T[] => Array.from({ length: Math.floor(random() * 4) }, make);
  function value(depth = 0): unknown {
    const kind = depth > 3 ? 0 : random();
    if (kind < 0.6) return pick(scalars);
    if (kind < 0.8) return some(() => value(depth + 1));
    return Object.fromEntries(some(() => [pick(keys), value(depth + 1)] as const));
  }

  const state = stateWith(...three_nodes, instanceAdd('web', 'sharedfile'));
  const before = state.hash();
  const counts = { refused: 0, read: 0 };
  const reads = new Set<string>();
  for (const opcode of opcodes.values()) {
    /** The parameter names that the opcode's parser has read so far. */
    const names = new Set<string>(['depends', 'reason']);
    for (let round = 0; round < rounds; round++) {
      let given: Record<string, unknown> = round % 2 === 0 ? {} : { ...good[opcode.id] };
      for (let tries = 0; tries < most_tries; tries++) {
        const input = { ...given, OP_ID: opcode.id };
        const asked = new Proxy(input, {
          get(target, name) {
            if (typeof name === 'string' && name !== 'OP_ID' && name !== 'toJSON') names.add(name);
            return Reflect.get(target, name) as unknown;
          },
        });
        try {
          const named = fullNames(state, [input])(input);
          opcode.parse(asked);
          gatherJob({ ops: [named], priority: 0, depends: [], reason: [] });
          const params = opcode.parse(named);
          assert.equal(typeof opcode.summary(params), 'string');
          assert.ok(Array.isArray(opcode.locks(params, state)));
          counts.read += 1;
          reads.add(opcode.id);
          given = { ...given, [pick([...names])]: value() };
        } catch (error) {
          const shown = JSON.stringify(input).slice(0, 1_000);
          assert.ok(error instanceof OpError, `${shown}: ${(error as Error).stack}`);
          assert.ok(error.message.length < 6_000, `${shown}: ${error.message.length} characters`);
          counts.refused += 1;
          // Give the rejected parameter another value, so that the next attempt gets further.
          const [, invalid, missing] =
            /(?:^invalid|parameter) (\w+)|^(\w+) is required/.exec(error.message) ?? [];
          const name = invalid ?? missing ?? pick([...names]);
          given = { ...given, [name]: value() };
          if (random() < 0.1) delete given[name];
        }
      }
    }
  }
  t.diagnostic(`${counts.refused} refused, ${counts.read} read, of ${reads.size} of ${opcodes.size} opcodes`);
  // Nearly every opcode must have accepted at least one input.
  assert.ok(reads.size > 0.9 * opcodes.size);
  assert.deepEqual(state.hash(), before);
});

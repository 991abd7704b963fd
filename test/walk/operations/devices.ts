/**
 * Device pools. The walk's hosts have no IOMMU, so this checks only that each job is refused and changes
 * nothing. The simulator and test/hosts/passthrough use pools that exist.
 */
import assert from 'node:assert/strict';
import type { OpInput } from '../../../src/config/model.ts';
import type { Operation } from '../walk.ts';

const pool_name = 'gpu';
/** The labs may share the devices of the machine that runs them, and no machine has this PCI domain. */
const address = 'fffe:41:00.0';
const no_pool = /no device pool/;

export const devices: Operation = {
  name: 'refuse-devices',
  weight: 1,
  opcodes: ['OP_DEVICE_POOL_ADD', 'OP_DEVICE_POOL_SET_PARAMS', 'OP_DEVICE_POOL_REMOVE'],
  async run(walk) {
    const named = [`${walk.dice.pick(walk.site.nodes)}:${address}`];
    const skein_devices = [['add', -1, { pool: pool_name }]];
    const [op, refusal] = walk.dice.pick<readonly [OpInput, RegExp]>([
      [{ OP_ID: 'OP_DEVICE_POOL_ADD', pool_name, devices: named }, /has no device fffe/],
      [{ OP_ID: 'OP_DEVICE_POOL_SET_PARAMS', pool_name, add_devices: named }, no_pool],
      [{ OP_ID: 'OP_DEVICE_POOL_REMOVE', pool_name }, no_pool],
      ...walk.model.running
        .slice(0, 1)
        .map(
          ({ name }) =>
            [{ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: name, skein_devices }, no_pool] as const,
        ),
    ]);
    await walk.job(op, { refusal });
    const { rows } = await walk.cluster.call('query', { resource: 'device_pool', fields: ['name'] });
    assert.deepEqual(rows, []);
  },
};

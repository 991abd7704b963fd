/** `/skein/v1/devices` and `/skein/v1/device-pools`: the hosts' devices, and the pools for guests. */
import { having, listOf, text } from '../answer-schema.ts';
import type { Dict, RapiRequest } from '../request.ts';
import { get, type Resource, submits } from '../resource.ts';

const text_or_null = { type: ['string', 'null'] };
const device = having({
  node: text,
  address: text,
  id: text,
  model: text,
  serial: text_or_null,
  driver: text,
  pool: text_or_null,
  instance: text_or_null,
  problem: text_or_null,
});

const base = '/skein/v1/device-pools';
const fixed = ({ path }: RapiRequest): Dict => ({ pool_name: path['name'] });

export const device_resources: readonly Resource[] = [
  get(
    '/skein/v1/devices',
    'Lists the PCI and USB devices of all nodes, and why a guest cannot get them',
    ({ signal }, cluster) => cluster.call('devices.list', {}, signal),
    {
      access: 'read',
      result: () =>
        having({ devices: listOf(device), unanswered: listOf(having({ node: text, error: text })) }),
    },
  ),
  submits('POST', base, {
    opcode: 'OP_DEVICE_POOL_ADD',
    about: 'Adds a device pool',
    fixed: () => ({}),
    body: true,
    renamed: { name: 'pool_name' },
  }),
  submits('PUT', `${base}/{name}`, {
    opcode: 'OP_DEVICE_POOL_SET_PARAMS',
    about: 'Adds devices to a pool, or removes them',
    fixed,
    body: true,
  }),
  submits('DELETE', `${base}/{name}`, {
    opcode: 'OP_DEVICE_POOL_REMOVE',
    about: 'Removes a device pool that no instance uses',
    fixed,
  }),
];

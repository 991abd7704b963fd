/** `/skein/v1/storage`: the storage pools and their space. */
import { having, listOf, text } from '../answer-schema.ts';
import type { Dict, RapiRequest } from '../request.ts';
import { get, type Resource, submits } from '../resource.ts';

const text_or_null = { type: ['string', 'null'] };
const number_or_null = { type: ['number', 'null'] };
const pool = having({
  name: text_or_null,
  kind: text_or_null,
  origin: text_or_null,
  type: text,
  location: text,
  node: text_or_null,
  total_mib: number_or_null,
  free_mib: number_or_null,
  problem: text_or_null,
});
const target = having({
  name: text,
  kind: text,
  location: text,
  node: text_or_null,
  instances: { type: 'integer' },
  failing: { type: 'integer' },
  last_success: number_or_null,
});

const listing: Resource = get(
  '/skein/v1/storage',
  'Lists the storage pools of all nodes, with their free space, and the backup targets',
  ({ signal }, cluster) => cluster.call('storage.pools', {}, signal),
  { access: 'read', result: () => having({ pools: listOf(pool), backup_targets: listOf(target) }) },
);

const base = '/skein/v1/storage-pools';
const fixed = ({ path }: RapiRequest): Dict => ({ pool_name: path['name'] });

export const storage_resources: readonly Resource[] = [
  listing,
  submits('POST', base, {
    opcode: 'OP_POOL_ADD',
    about: 'Adds a named storage pool',
    fixed: () => ({}),
    body: true,
    renamed: { name: 'pool_name' },
  }),
  submits('PUT', `${base}/{name}`, {
    opcode: 'OP_POOL_SET_PARAMS',
    about: 'Changes which nodes have a storage pool',
    fixed,
    body: true,
  }),
  submits('DELETE', `${base}/{name}`, {
    opcode: 'OP_POOL_REMOVE',
    about: 'Removes an empty storage pool',
    fixed,
  }),
  submits('POST', `${base}/{name}/drain`, {
    opcode: 'OP_POOL_DRAIN',
    about: 'Moves all disks out of a storage pool',
    fixed,
    body: true,
  }),
  submits('POST', `${base}/{name}/mark`, {
    opcode: 'OP_POOL_MARK',
    about: 'Accepts the new or replaced storage of a node for a pool',
    fixed,
    body: true,
    renamed: { node: 'node_name' },
  }),
];

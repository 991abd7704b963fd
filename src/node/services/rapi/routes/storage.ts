/** `/skein/v1/storage`: the storage pools and their space. */
import { having, listOf, text } from '../answer-schema.ts';
import { get, type Resource } from '../resource.ts';

const text_or_null = { type: ['string', 'null'] };
const number_or_null = { type: ['number', 'null'] };
const pool = having({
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

export const storage_resource: Resource = get(
  '/skein/v1/storage',
  'Lists the storage pools of all nodes, with their free space, and the backup targets',
  ({ signal }, cluster) => cluster.call('storage.pools', {}, signal),
  { access: 'read', result: () => having({ pools: listOf(pool), backup_targets: listOf(target) }) },
);

/** `/skein/v1/storage`: the storage pools and their space. */
import { having, listOf, text } from './answer-schema.ts';
import { get, type Resource } from './resource.ts';

const text_or_null = { type: ['string', 'null'] };
const size = { type: ['number', 'null'] };
const pool = having({
  ...{ type: text, location: text, node: text_or_null },
  ...{ total_mib: size, free_mib: size, problem: text_or_null },
});

export const storage_resource: Resource = get(
  '/skein/v1/storage',
  'Lists the storage pools of all nodes, with their free space',
  ({ signal }, cluster) => cluster.call('storage.pools', {}, signal),
  { access: 'read', result: () => having({ pools: listOf(pool) }) },
);

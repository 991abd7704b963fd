/** The Terraform resource `skein_storage_pool`. */

import { pool_kind_names } from '../../src/config/storage/pool-kinds.ts';
import { queryRows } from '../cluster/query.ts';
import { set, text } from '../model/attributes.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

type Pool = Named & { readonly nodes: readonly string[] };

const nodesOf = ({ nodes }: Pool): readonly string[] | null => (nodes.length > 0 ? nodes : null);

const actions = byJobs<Pool>({
  create: (wanted) => [
    {
      OP_ID: 'OP_POOL_ADD',
      pool_name: wanted.name,
      kind: wanted['kind'],
      location: wanted['location'],
      nodes: nodesOf(wanted),
    },
  ],
  update: (_present, wanted) => [
    { OP_ID: 'OP_POOL_SET_PARAMS', pool_name: wanted.name, nodes: nodesOf(wanted) },
  ],
  remove: ({ name }) => [{ OP_ID: 'OP_POOL_REMOVE', pool_name: name }],
});

export const storage_pool: Resource<Pool> = {
  type: 'skein_storage_pool',
  about: 'A named storage pool. It cannot be destroyed or replaced while it holds anything.',
  id_field: 'name',
  attributes: {
    id: text('The name.', { output: true }),
    name: text('The name of the pool.', { required: true, replaces: true }),
    kind: text(`One of ${pool_kind_names.map((kind) => `\`${kind}\``).join(', ')}.`, {
      required: true,
      replaces: true,
    }),
    location: text(
      'A path, a volume group, `VG/POOL` for a thin pool, or the name of a pool in Ceph. It must exist.',
      { required: true, replaces: true },
    ),
    nodes: set('The nodes that have the pool. An empty set means all.', { default: [] }),
  },
  async read(session, { value }) {
    const [cluster] = await queryRows<{ storage_pools: readonly Named[] }>(session, 'cluster', [
      'storage_pools',
    ]);
    const found = cluster!.storage_pools.find(({ name }) => name === value);
    return found ? { ...found, id: found.name } : null;
  },
  ...actions,
};

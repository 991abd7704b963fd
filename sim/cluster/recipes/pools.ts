/** Recipes (generators of random jobs) for named storage pools. */
import { needing, type Recipe, recipe } from './recipe.ts';

const pool_name = 'spare';
const add_pool = recipe('POOL_ADD', { pool_name, kind: 'dir', location: '/pools/spare' });
const withPool = needing(
  ({ state }) =>
    state.get('cluster', 'cluster')?.storage_pools?.some(({ name }) => name === pool_name) === true,
  add_pool,
);

export const pool_recipes: readonly Recipe[] = [
  add_pool,
  recipe('POOL_SET_PARAMS', { pool_name, nodes: null }, withPool),
  recipe('POOL_MARK', ({ instance }) => ({ pool_name, node_name: instance.owner.node }), withPool),
  recipe('POOL_REMOVE', { pool_name }, withPool),
];

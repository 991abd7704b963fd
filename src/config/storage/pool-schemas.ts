/** The stored form of a named storage pool. The pools are a field of the cluster object. */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { pool_kind_names } from './pool-kinds.ts';

export const max_pools = 64;

/** Names with a dot and names that begin with `default` are left to the pools that nobody has added. */
export const poolName = z
  .string()
  .regex(
    /^(?!default)[a-z][a-z0-9_-]{0,39}$/,
    'expected up to 40 lowercase letters, digits, hyphens and underscores that begin with a letter, but not with "default"',
  );

export const namedPool = z.strictObject({
  /** The marker on the pool's storage has this UUID. */
  uuid: is.id,
  name: poolName,
  kind: z.enum(pool_kind_names),
  location: is.text,
  /** The UUIDs of the nodes that have the pool, or null for all nodes. */
  nodes: z.nullable(z.array(is.id)),
});

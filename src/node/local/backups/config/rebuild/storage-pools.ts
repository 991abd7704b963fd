/**
 * Lists the named storage pools of a configuration backup. They depend on the hosts, which must check and
 * mark their storage, so the administrator adds them.
 */

import { cluster_key } from '../../../../../config/keys.ts';
import { shellWord } from '../../../../../text/escape.ts';
import type { Context, Item } from './item.ts';

export function* storagePools({ saved, state }: Context): Iterable<Item> {
  const present = state.get('cluster', cluster_key)?.storage_pools ?? [];
  for (const { name, kind, location, nodes } of saved.cluster.storage_pools ?? []) {
    const names = saved.nodes.filter(({ uuid }) => nodes?.includes(uuid)).map((node) => node.name);
    const line = `skein storage pool add ${name} --${kind} ${shellWord(location)}${names.length > 0 ? ` --nodes ${names.join(',')}` : ''}`;
    yield [
      'storage pool',
      name,
      present.some((pool) => pool.name === name) ? {} : { note: `it depends on the hosts; run ${line}` },
    ];
  }
}

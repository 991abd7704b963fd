/** The marker of a volume group (`VG`) or of a thin pool (`VG/POOL`) is an LVM tag on it. */

import { DriverError } from '../../types.ts';
import type { PoolMarkers } from '../types.ts';
import type { Lvm } from './lvm-command.ts';
import type { LvmReport } from './types.ts';
import { readLvm } from './volume-groups.ts';

const prefix = 'skein_pool+';

/** @param changing Drops the report that `recent` has cached, when a change has ended. */
export function createMarkerTags(
  lvm: Lvm,
  recent: () => Promise<LvmReport>,
  changing: (change: Promise<void>) => Promise<void>,
): PoolMarkers {
  const change =
    (option: string) =>
    (location: string, marker: string): Promise<void> =>
      changing(
        lvm.change(location.includes('/') ? 'lvchange' : 'vgchange', option, prefix + marker, location),
      );
  return {
    async read(location, cached) {
      const [group_name = '', thin_pool] = location.split('/');
      const { groups } = await (cached ? recent() : readLvm(lvm, group_name));
      const group = groups.find(({ name }) => name === group_name);
      const found = thin_pool ? group?.volumes.find(({ name, pool }) => pool && name === thin_pool) : group;
      if (found === undefined)
        throw new DriverError(
          'not-found',
          `${thin_pool ? 'thin pool' : 'volume group'} ${location} does not exist`,
        );
      return (found.tags ?? []).flatMap((tag) => (tag.startsWith(prefix) ? tag.slice(prefix.length) : []));
    },
    add: change('--addtag'),
    remove: change('--deltag'),
  };
}

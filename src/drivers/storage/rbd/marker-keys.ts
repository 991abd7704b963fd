/** The marker of a Ceph pool is a key of one RADOS object, which needs no rights beyond those for images. */
import type { PoolMarkers } from '../types.ts';
import { no_such_object, runCeph } from './ceph-command.ts';
import type { CephPool } from './image-name.ts';
import { recentAnswers } from './recent-answers.ts';

function rados(where: CephPool, command: string, ...args: readonly string[]): Promise<string> {
  const options = command === 'setomapval' ? {} : { tolerate: no_such_object };
  return runCeph(
    'rados',
    where,
    ['--pool', where.pool, '--namespace', where.namespace, command, 'skein_pool', ...args],
    options,
  );
}

export function createMarkerKeys(poolAt: (location: string) => CephPool): PoolMarkers {
  const keys = recentAnswers(async (where) =>
    (await rados(where, 'listomapkeys')).split('\n').filter(Boolean),
  );
  async function change(location: string, command: string, ...args: readonly string[]): Promise<void> {
    await rados(poolAt(location), command, ...args);
    await keys(poolAt(location), false);
  }
  return {
    read: (location, cached = false) => keys(poolAt(location), cached),
    add: (location, marker) => change(location, 'setomapval', marker, ''),
    remove: (location, marker) => change(location, 'rmomapkey', marker),
  };
}

/** The part of `skein setup` that adds named storage pools. It never changes or removes a pool. */
import { type PoolKind, pool_kind_names } from '../../../src/config/storage/pool-kinds.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { namedPools } from '../node/join-pools.ts';
import { checkDirectory, labOf } from './new-cluster.ts';
import { runJob } from './run-job.ts';
import type { Part, SetupOptions, Survey } from './setup-options.ts';

interface WantedPool {
  readonly pool_name: string;
  readonly kind: PoolKind;
  readonly location: string;
}

async function parsePool(session: Session, text: string, survey: Survey): Promise<WantedPool> {
  const [, pool_name, prefix, location = ''] = /^([^=]+)=(?:([a-z-]+):)?(.+?)\/*$/.exec(text) ?? [];
  const kind = pool_kind_names.find((each) => each === prefix);
  if (pool_name === undefined || (prefix !== undefined && kind === undefined))
    throw usageError(
      `--pool ${text}: expected NAME=DIRECTORY or NAME=KIND:LOCATION`,
      `--pool fast=/srv/nvme, or one of the kinds ${pool_kind_names.join(', ')}`,
    );
  if (kind === undefined || location.startsWith('/')) checkDirectory(location, labOf(survey));
  if (kind !== undefined) return { pool_name, kind, location };
  const { is_on_share } = await session.call('host.survey', { directory: location });
  return { pool_name, kind: is_on_share ? 'shared-dir' : 'dir', location };
}

async function addPool(session: Session, wanted: WantedPool): Promise<readonly string[]> {
  const { pool_name, kind, location } = wanted;
  const found = (await namedPools(session)).find(({ name }) => name === pool_name);
  if (found?.kind === kind && found.location === location) return [];
  if (found)
    throw new CliError(
      `storage pool ${pool_name} is ${found.kind}:${found.location}, and setup cannot change it`,
      'another name for the new pool',
    );
  await runJob(session, [{ OP_ID: 'OP_POOL_ADD', ...wanted }]);
  return [`Added storage pool ${pool_name}. Every host needs ${location}.`];
}

/** Returns one part for each pool, by the name of the part. */
export async function poolParts(
  session: Session,
  { pool = [] }: SetupOptions,
  survey: Survey,
): Promise<Readonly<Record<string, Part>>> {
  const parts: Record<string, Part> = {};
  for (const text of pool) {
    const wanted = await parsePool(session, text, survey);
    const name = `pool ${wanted.pool_name}`;
    if (name in parts)
      throw usageError(`--pool names ${wanted.pool_name} twice`, 'another name for one of them');
    parts[name] = () => addPool(session, wanted);
  }
  return parts;
}

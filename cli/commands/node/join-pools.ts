/**
 * Checks and marks the named storage pools on a host that has just joined. No failure here fails the join.
 */

import { pool_kinds } from '../../../src/config/storage/pool-kinds.ts';
import type { Pool } from '../../../src/config/storage/pools.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import { CliError, exit_status } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { submitJobs } from '../../runtime/submit.ts';
import { labOf } from '../setup/new-cluster.ts';

/** Its `nodes` are names. */
type NamedPool = Omit<Pool, 'origin'>;

export async function namedPools(session: Session, stale = false): Promise<readonly NamedPool[]> {
  const { rows } = await session.call('query', { resource: 'cluster', fields: ['storage_pools'], stale });
  return (rows[0]?.['storage_pools'] ?? []) as readonly NamedPool[];
}

/** Returns why the pool was not marked, or null if it is ready. */
async function markPool(
  session: Session,
  { name, kind, location }: NamedPool,
  node_name: string,
): Promise<string | null> {
  // The empty mount point of a missing disk would pass every other check. A lab has no separate disks.
  const survey = pool_kinds[kind].is_directory
    ? await session.call('host.survey', { directory: location })
    : null;
  if (survey?.is_on_root_file_system && labOf(survey) === null)
    return `no file system is mounted for ${location}`;
  const status = await submitJobs(session, [[{ OP_ID: 'OP_POOL_MARK', pool_name: name, node_name }]], {
    quiet: true,
  });
  return status === exit_status.ok ? null : `${location} failed its check`;
}

async function markPools(session: Session, node_name: string): Promise<void> {
  const pools = (await namedPools(session, true)).filter(({ nodes }) => nodes?.includes(node_name) ?? true);
  if (pools.length === 0) return;
  const [node] = await session.query('node', [node_name], false, ['vm_capable', 'pinst_cnt', 'sinst_cnt']);
  if (!node?.vm_capable) return;
  // A marker declares the disks that the storage lacks as lost, which only an administrator may decide.
  const has_disks = Boolean(node.pinst_cnt || node.sinst_cnt);
  for (const pool of pools) {
    const problem = has_disks ? 'the node already has instances' : await markPool(session, pool, node_name);
    if (problem !== null)
      session.terminal.err(
        `skein: storage pool ${pool.name} was not marked on this host, because ${problem}. When its storage is ready, run: skein storage pool mark ${pool.name} ${node_name}\n`,
      );
  }
}

export async function joinPools(session: Session, node_name: string): Promise<void> {
  try {
    await markPools(session, node_name);
  } catch (error) {
    if (!(error instanceof ApiCallError || error instanceof CliError)) throw error;
    session.terminal.err(`skein: the storage pools of this host could not be checked: ${error.message}\n`);
  }
}

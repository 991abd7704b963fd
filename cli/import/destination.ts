/** The cluster's part of an import: its dry runs, and the creation of an instance from local images. */

import type { Job, OpInput } from '../../src/config/model.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { failureText } from '../../src/text/terms.ts';
import { logText, opAdvice, opFailure } from '../output/job-text.ts';
import { watchOrCancel } from '../output/job-view.ts';
import { withTemporaryImages } from '../ovf/temporary-images.ts';
import { exit_status } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { sendJobs } from '../runtime/submit.ts';
import type { ClusterFacts, GuestImportOptions } from './plan.ts';
import { ImportError } from './types.ts';

/** From this feature level on, every agent takes the path of a file in `skein_disk_images`. */
const paths_level = 6;
const max_allocations = 200;

export async function clusterFacts(session: Session): Promise<ClusterFacts> {
  const [cluster] = await session.query('cluster', [], false, ['feature_level']);
  const networks = await session.query('network', [], false, ['name']);
  return {
    feature_level: Number(cluster?.['feature_level']),
    networks: networks.map(({ name }) => String(name)),
  };
}

/**
 * Runs one opcode to its end. Ctrl-C cancels the job and waits for its rollback.
 * @throws ImportError unless it succeeds
 */
export async function runOp(
  session: Session,
  op: OpInput,
  dry_run = false,
): Promise<Job['ops'][number] & { readonly job: number }> {
  const [id = 0] = await sendJobs(session, [[op]], { dryRun: dry_run }).catch((error: unknown) => {
    // An invalid setting of one guest must not hide the other guests of a list.
    throw error instanceof ApiCallError && error.code === 'invalid' ? new ImportError(error.message) : error;
  });
  const watched = await watchOrCancel(session, id, !dry_run);
  if (watched.type === 'detached')
    throw new ImportError(`job ${id} is still running`, `skein job watch ${id}`);
  const { status, ops } = watched.job;
  if (status === 'success') return { ...ops[0]!, job: id };
  if (status === 'canceled') throw new ImportError(`job ${id} was canceled`);
  throw new ImportError(failureText(opFailure(ops[0]!).message), opAdvice(ops[0]!, id));
}

/**
 * Checks that all these instances can run together, and returns the cluster's warnings.
 * @throws ImportError if they cannot
 */
export async function checkFit(session: Session, ops: readonly OpInput[]): Promise<readonly string[]> {
  if (ops.length > max_allocations)
    return [`the capacity is checked for at most ${max_allocations} guests together`];
  // The cluster adds up only the instances for which it chooses the nodes.
  const instances = ops.map(({ pnode: _primary, snode: _secondary, ...op }) => ({ ...op, start: true }));
  const { result, log } = await runOp(session, { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances }, true);
  const warnings = warningsIn(log);
  if ((result as { readonly failed: readonly string[] }).failed.length > 0)
    throw new ImportError(warnings.join('; '));
  return warnings;
}

export const warningsIn = (log: Job['ops'][number]['log']): readonly string[] =>
  log.flatMap(([, , kind, text]) => (kind === 'warning' ? logText(text) : []));

async function ownNode(session: Session): Promise<unknown> {
  const { name } = await session.call('status', {});
  return (await session.query('node', [name], false, ['uuid']))[0]?.['uuid'];
}

export interface Created {
  readonly name: string;
  readonly node: string;
  /** The ID of the job that has created it. */
  readonly job: number;
}

/**
 * Creates the instance. If its node is this host, the job reads the files where they are. They reach any
 * other node through the image catalog.
 * @param files One for each disk, followed by those for the firmware's state.
 */
export async function createFromFiles(
  session: Session,
  op: OpInput,
  files: readonly (string | null)[],
  { feature_level }: ClusterFacts,
  options: GuestImportOptions,
  signal: AbortSignal,
): Promise<Created> {
  const name = String(op['instance_name']);
  let node = '';
  let job = 0;
  async function create(params: object): Promise<void> {
    signal.throwIfAborted();
    const done = await runOp(session, { ...op, ...params });
    node = String(done.result);
    job = done.job;
  }
  const here = session.remote === null && feature_level >= paths_level && (await ownNode(session));
  const [pnode, snode = null] = (await runOp(session, op, true)).result as readonly string[];
  if (here === pnode) {
    await create({ pnode, snode, group_name: null, skein_disk_images: files.map((file) => file ?? '') });
    return { name, node, job };
  }
  session.terminal.err(`Sending the disks of ${name} to the cluster\n`);
  const status = await withTemporaryImages(session, files, options, async (skein_disk_images) => {
    await create({ skein_disk_images });
    return exit_status.ok;
  });
  if (status === exit_status.ok) return { name, node, job };
  throw new ImportError(
    'its disks could not be added to the image catalog',
    'the same command on a node, with -n and that node as the primary, which needs no space in the catalog',
  );
}

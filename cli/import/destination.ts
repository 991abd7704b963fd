/** Runs the jobs of an import, and creates an instance from local images. */

import { levelHas } from '../../src/config/levels.ts';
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

export async function clusterFacts(session: Session): Promise<ClusterFacts> {
  const [cluster] = await session.query('cluster', [], false, ['feature_level']);
  const networks = await session.query('network', [], false, ['name']);
  return {
    feature_level: Number(cluster?.['feature_level']),
    networks: networks.map(({ name }) => String(name)),
  };
}

/** What is known about the job that creates an instance. It is filled in as the job goes on. */
export interface Creation {
  readonly name: string;
  /** False for a test copy. */
  readonly is_real: boolean;
  /** It is `unknown` if the cluster may have accepted the job without saying so. */
  job: number | 'unknown' | 'not submitted';
  /** The job, once the cluster has reported its end. */
  ended: Job | null;
}

interface JobSettings {
  readonly dry_run?: boolean;
  /** Cancels the job, whose rollback is still waited for. */
  readonly signal?: AbortSignal;
  readonly record?: Creation;
}

/** The answers to a submission which prove that no job exists. */
const refusals: readonly string[] = ['invalid', 'refused'];

async function submit(
  session: Session,
  op: OpInput,
  { dry_run = false, record }: JobSettings,
): Promise<number> {
  if (record) record.job = 'unknown';
  try {
    const [id = 0] = await sendJobs(session, [[op]], { dryRun: dry_run });
    if (record) record.job = id;
    return id;
  } catch (error) {
    if (!(error instanceof ApiCallError)) throw error;
    if (record && refusals.includes(error.code)) record.job = 'not submitted';
    // An invalid setting of one guest must not hide the other guests of a list.
    throw error.code === 'invalid' ? new ImportError(error.message) : error;
  }
}

/**
 * Runs one opcode to its end. Ctrl-C cancels the job and waits for its rollback.
 * @throws ImportError unless it succeeds
 */
export async function runOp(
  session: Session,
  op: OpInput,
  settings: JobSettings = {},
): Promise<Job['ops'][number]> {
  const { dry_run, signal, record } = settings;
  signal?.throwIfAborted();
  const id = await submit(session, op, settings);
  // If the cancellation fails, the job's own end or the loss of the cluster ends the wait.
  const cancel = (): void => void session.call('job.cancel', { job: id }).catch(() => undefined);
  if (signal?.aborted) cancel();
  signal?.addEventListener('abort', cancel);
  const watched = await watchOrCancel(session, id, !dry_run).finally(() =>
    signal?.removeEventListener('abort', cancel),
  );
  if (watched.type === 'detached')
    throw new ImportError(`job ${id} is still running`, `skein job watch ${id}`);
  if (record) record.ended = watched.job;
  const { status, ops } = watched.job;
  if (status === 'success') return ops[0]!;
  if (status === 'canceled') throw new ImportError(`job ${id} was canceled`);
  throw new ImportError(failureText(opFailure(ops[0]!).message), opAdvice(ops[0]!, id));
}

export const warningsIn = (log: Job['ops'][number]['log']): readonly string[] =>
  log.flatMap(([, , kind, text]) => (kind === 'warning' ? logText(text) : []));

export interface Entry {
  /** The name of the node at which the disks enter the cluster. */
  readonly node: string;
  /**
   * Returns the parameters with which a job reads the files where they are, for an instance on this node.
   * Null means that the disks must go through the image catalog.
   */
  directly(primary: string | undefined): { readonly skein_images_node?: string } | null;
}

export async function entryOf(session: Session, { feature_level }: ClusterFacts): Promise<Entry> {
  const { name: node } = await session.call('status', {});
  return {
    node,
    directly(primary) {
      if (session.remote !== null) return null;
      if (primary === node) return feature_level >= paths_level ? {} : null;
      return levelHas(feature_level, 'reading images on another node') ? { skein_images_node: node } : null;
    },
  };
}

export interface Place {
  /** The names of the primary node, and of the secondary one if there is one. */
  readonly nodes: readonly string[];
  readonly disk_template?: string;
}

export const onNodes = ({ nodes: [pnode, snode], disk_template }: Place): object => ({
  pnode,
  snode: snode ?? null,
  group_name: null,
  ...(disk_template && { disk_template }),
});

export interface Delivery {
  readonly session: Session;
  readonly cluster: ClusterFacts;
  readonly options: GuestImportOptions;
  readonly signal: AbortSignal;
  /** One for each disk, followed by those for the firmware's state. */
  readonly files: readonly (string | null)[];
  /** The places whose space was checked before the shutdown, by the name of the instance. */
  readonly places: ReadonlyMap<string, Place> | undefined;
}

/** Keeps the place that was checked, unless it can no longer take the instance. */
async function choosePlace(session: Session, op: OpInput, checked: Place | undefined): Promise<Place> {
  if (checked)
    try {
      await runOp(session, { ...op, ...onNodes(checked) }, { dry_run: true });
      return checked;
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
    }
  const uuids = (await runOp(session, op, { dry_run: true })).result as readonly string[];
  const rows = await session.query('node', uuids, false, ['uuid', 'name']);
  return { nodes: uuids.map((uuid) => String(rows.find((row) => row['uuid'] === uuid)?.['name'] ?? uuid)) };
}

/** Creates the instance, and returns its place. */
export async function createFromFiles(delivery: Delivery, op: OpInput, record: Creation): Promise<Place> {
  const { session, cluster, options, signal, files, places } = delivery;
  const place = await choosePlace(session, op, places?.get(record.name));
  const direct = (await entryOf(session, cluster)).directly(place.nodes[0]);
  const route = files.some((file) => file !== null) && direct;
  const create = (skein_disk_images: readonly string[]) =>
    runOp(session, { ...op, ...onNodes(place), ...route, skein_disk_images }, { signal, record });
  session.terminal.err(`Sending the disks of ${record.name} to the cluster\n`);
  if (direct !== null) {
    await create(files.map((file) => file ?? ''));
    return place;
  }
  signal.throwIfAborted();
  const status = await withTemporaryImages(
    session,
    files,
    { ...options, is_single_copy: true },
    async (images) => {
      await create(images);
      return exit_status.ok;
    },
  );
  if (status === exit_status.ok) return place;
  throw new ImportError(
    'its disks could not be added to the image catalog',
    'the same command on a node, with -n and that node as the primary, which needs no space in the catalog',
  );
}

/**
 * Reports the status of the image uploads on this node, and removes old uploads. An upload is local to the
 * node. Only the job that adds it to the image catalog is in the replicated state.
 */

import type { Job } from '../../../config/model.ts';
import type { Upload } from '../../../drivers/image/upload-store.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { startTask } from '../../../runtime/task.ts';
import type { Member } from '../../base/member-types.ts';
import { imageDriver } from './images.ts';

type World = Pick<Member, 'state' | 'drivers' | 'env' | 'node_uuid'>;

export const upload_statuses = ['incomplete', 'complete', 'adding', 'added', 'failed'] as const;

export interface UploadStatus extends Omit<Upload, 'mtime' | 'project_uuid'> {
  /**
   * The name of the upload's project, or null if it has none. If the project was removed, this is its UUID
   * and not null, because null would make the image available to all projects.
   */
  readonly project: string | null;
  readonly node: string;
  readonly path: string;
  readonly status: (typeof upload_statuses)[number];
  /** The ID of the last job that was submitted to add the upload to the catalog, or null if there is none. */
  readonly job: number | null;
  readonly expires: number;
}

const lifetime_s = 24 * 3600;
const sweep_ms = 60_000;

export const ownName = ({ state, node_uuid }: World): string =>
  state.get('nodes', node_uuid)?.name ?? node_uuid;

function lastJob({ state }: World, path: string, project_uuid: string | undefined): Job | undefined {
  const jobs = state
    .list('jobs')
    .filter(
      ({ ops, project = project_uuid }) => ops[0]?.input['source'] === path && project === project_uuid,
    );
  return jobs.sort((a, b) => a.id - b.id).at(-1);
}

function statusAfter(job: Job | undefined): UploadStatus['status'] {
  if (job === undefined) return 'complete';
  if (job.status === 'success') return 'added';
  return job.status === 'error' || job.status === 'canceled' ? 'failed' : 'adding';
}

export function describeUpload(world: World, { mtime, project_uuid, ...upload }: Upload): UploadStatus {
  const path = imageDriver(world.drivers).uploads.pathOf(upload.id);
  const project = projectByUuid(world.state, project_uuid)?.name ?? project_uuid ?? null;
  const described = { ...upload, project, node: ownName(world), path, expires: mtime + lifetime_s };
  if (upload.offset < upload.size_bytes) return { ...described, status: 'incomplete', job: null };
  const job = lastJob(world, path, project_uuid);
  return { ...described, status: statusAfter(job), job: job?.id ?? null };
}

/**
 * For each upload ID, the upload's last `mtime` and the time on the monotonic clock at which a sweep first
 * saw that `mtime`.
 */
type Sightings = ReadonlyMap<string, { readonly mtime: number; readonly since_ms: number }>;

const sightings = new WeakMap<World['drivers'], Sightings>();

/**
 * Removes the uploads that have been added to the catalog, or have not changed for a day. After a restart of
 * the agent, that day is counted from zero again.
 */
export async function sweepUploads(world: World): Promise<void> {
  const seen = new Map<string, { mtime: number; since_ms: number }>();
  await world.drivers.images?.uploads.keepOnly((upload) => {
    const { id, mtime } = upload;
    const now_ms = world.env.now_ms();
    const earlier = sightings.get(world.drivers)?.get(id);
    const since_ms = earlier?.mtime === mtime ? earlier.since_ms : now_ms;
    seen.set(id, { mtime, since_ms });
    const { status } = describeUpload(world, upload);
    return status === 'adding' || (status !== 'added' && now_ms - since_ms < lifetime_s * 1000);
  });
  sightings.set(world.drivers, seen);
}

/** Runs `sweepUploads` regularly, until the returned function is called. */
export function keepSweepingUploads(world: World): () => void {
  return startTask(world.env, 'old-uploads', {
    every_ms: sweep_ms,
    on_failure: ['warn', 'cannot remove old uploads'],
    run: () => sweepUploads(world),
  }).stop;
}

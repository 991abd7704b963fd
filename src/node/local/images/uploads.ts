/**
 * The life of an upload on this node. Only the job that adds it to the catalog is in the replicated state.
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
  /** The name of the project; its UUID if it was removed, so that the image cannot become a shared one. */
  readonly project: string | null;
  readonly node: string;
  readonly path: string;
  readonly status: (typeof upload_statuses)[number];
  /** The last job that was to add it to the catalog. */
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

/** By ID: an upload's last `mtime`, and when a sweep first saw it, on the clock that never jumps. */
type Sightings = ReadonlyMap<string, { readonly mtime: number; readonly since_ms: number }>;

const sightings = new WeakMap<World['drivers'], Sightings>();

/**
 * Removes the uploads that are in the catalog or were abandoned. After a restart of the agent, their day
 * begins again.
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

/** Sweeps regularly, until the returned function is called. */
export function keepSweepingUploads(world: World): () => void {
  return startTask(world.env, 'old-uploads', {
    every_ms: sweep_ms,
    on_failure: ['warn', 'cannot remove old uploads'],
    run: () => sweepUploads(world),
  }).stop;
}

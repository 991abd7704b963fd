/**
 * The node actions for the image catalog, and the code with which a node copies an image from other nodes.
 */

import type { StateView } from '../../../config/api.ts';
import type { Image } from '../../../config/model.ts';
import { projectUsage } from '../../../config/projects/usage.ts';
import { imageError } from '../../../drivers/image/image-driver.ts';
import type { ImageDriver, ImageTask } from '../../../drivers/image/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { ActionContext, Actions, ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { reporter } from '../disks/copy-control.ts';

export function imageDriver({ images }: Pick<Drivers, 'images'>): ImageDriver {
  if (images === undefined) throw new DriverError('unsupported', 'this node cannot use images');
  return images;
}

export function imageTask({ env }: Pick<ActionWorld, 'env'>, ctx: ActionContext): ImageTask {
  return { signal: ctx.signal, progress: reporter(env, ctx) };
}

/**
 * Copies the image's file to this node if necessary, and resolves to the image's catalog entry. Any node that
 * has used an image can provide the file.
 */
export async function cachedImage(world: ActionWorld, name: string, task: ImageTask): Promise<Image> {
  const image = world.state.get('images', name);
  if (image === undefined) throw new Error(`there is no image ${name}`);
  const { cache } = imageDriver(world.drivers);
  if (await cache.has(image.uuid)) return image;
  const peers = world.state
    .list('nodes')
    .filter(({ uuid, offline, health }) => uuid !== world.node_uuid && !offline && health === 'member')
    .sort((a, b) => Number(image.nodes.includes(b.uuid)) - Number(image.nodes.includes(a.uuid)));
  const problems: string[] = [];
  for (const peer of peers) {
    try {
      await cache.copy(
        image,
        (offset, length) => world.ask(peer.uuid, 'image.read', { image: image.uuid, offset, length }),
        task,
      );
      return image;
    } catch (error) {
      task.signal.throwIfAborted();
      if (image.nodes.includes(peer.uuid)) problems.push(`${peer.name}: ${(error as Error).message}`);
    }
  }
  const why = problems.length === 0 ? 'the nodes that store it are down or gone' : problems.join('; ');
  throw new Error(
    `image ${name} cannot be copied from any node (${why}); if it is lost, remove it and add it again`,
  );
}

/**
 * Throws unless the path is a complete upload of the project. An incomplete upload could still change after
 * it was checked.
 */
async function needUpload({ uploads }: ImageDriver, path: string, project_uuid: string): Promise<void> {
  const upload = (await uploads.list()).find(({ id }) => uploads.pathOf(id) === path);
  if (upload?.project_uuid !== project_uuid || upload.offset < upload.size_bytes)
    throw new Error('the source is not a complete upload of this project');
}

function quotaLeft(state: StateView, project_uuid: string | undefined): Pick<ImageTask, 'max_bytes'> {
  const project = projectByUuid(state, project_uuid);
  if (project?.quota.disk === undefined) return {};
  return { max_bytes: (project.quota.disk - projectUsage(state, project.name).disk) * bytes_per_mib };
}

export const fetchImage: Actions['image.fetch'] = async (
  { drivers, state, env },
  { image, source, checksum, upload_of },
  ctx,
) => {
  const driver = imageDriver(drivers);
  if (upload_of !== undefined) await needUpload(driver, source, upload_of);
  return driver.cache
    .add(image, source, checksum, { ...imageTask({ env }, ctx), ...quotaLeft(state, upload_of) })
    .catch((error: unknown) => Promise.reject(imageError(source, error)));
};

export const fetchChecksum: Actions['image.checksum'] = ({ drivers }, { url, source }, { signal }) =>
  imageDriver(drivers)
    .publishedChecksum(url, source, signal)
    .catch(({ message }: Error) => {
      throw new DriverError(
        'failed',
        `cannot read the checksums at ${url}: ${message}`,
        'check that the node can reach this server, or name a mirror with skein cluster modify --image-source',
      );
    });

export const copyImage: Actions['image.copy'] = async (world, { name }, ctx) => {
  await cachedImage(world, name, imageTask(world, ctx));
  return null;
};

/**
 * Deletes the cached file of a removed image. It also deletes the files of images whose removal this node has
 * missed.
 */
export const pruneImages: Actions['image.prune'] = async ({ drivers, state }, { image: removed }) => {
  // Keep the file of an image that is being fetched. A fetch creates its file only after this node has
  // applied the fetch step, and the step stays in the state until its job has ended.
  const isWanted = (uuid: string): boolean =>
    state.list('images').some((image) => image.uuid === uuid) ||
    state
      .list('steps')
      .some(({ verb, args }) => verb === 'image.fetch' && (args as { image: string }).image === uuid);
  await drivers.images?.cache.keepOnly((uuid) => uuid !== removed && isWanted(uuid));
  return null;
};

export function serveImageReads({
  mesh,
  drivers,
}: {
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly drivers: Drivers;
}): void {
  mesh.handle('image.read', (_from, { image, offset, length }) =>
    imageDriver(drivers).cache.read(image, offset, length),
  );
}

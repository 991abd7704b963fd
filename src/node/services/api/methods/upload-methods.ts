/**
 * The API methods behind `/skein/v1/uploads`, with which a client uploads a disk image or an ISO. An upload
 * exists only on the node that answers.
 */

import * as z from 'zod';
import { imageMib, projectUsage } from '../../../../config/projects/usage.ts';
import { checkImageName } from '../../../../config/validate.ts';
import { type Upload, UploadError, type UploadStore } from '../../../../drivers/image/upload-store.ts';
import { invalidParameter } from '../../../../errors/error-info.ts';
import { checksumFor } from '../../../../text/checksum.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { imageDriver } from '../../../local/images/images.ts';
import { describeUpload, ownName, sweepUploads, type UploadStatus } from '../../../local/images/uploads.ts';
import { createsUpload, usesUploads } from '../../access/members/member-uploads.ts';

export const new_upload = z.strictObject({
  name: z.string().describe('The name of the image'),
  size_bytes: z.int().min(1),
  checksum: z.string().max(1024).nullable().default(null).describe('The checksum of the whole file'),
  fingerprint: z.string().max(1024).nullable().default(null).describe('Any text that identifies the file'),
  project: z.string().nullable().default(null).describe('The project that will own the image'),
});

const access = usesUploads;
/** If `projects` (a list of UUIDs) is given, the call sees only the uploads of these projects. */
const scoped = z.object({ projects: z.array(z.string()).optional() });
const by_id = scoped.extend({ id: z.string() });
const http_statuses = { conflict: 409, 'too-long': 413, 'no-space': 507 } as const;

async function withStore<T>(member: Member, use: (store: UploadStore) => Promise<T>): Promise<T> {
  try {
    return await use(imageDriver(member.drivers).uploads);
  } catch (error) {
    if (!(error instanceof UploadError)) throw error;
    if (error.reason !== 'unknown') throw new HttpError(http_statuses[error.reason], error.message);
    // The status is 410 because this API's 404 responses cannot carry a message.
    throw new HttpError(
      410,
      `node ${ownName(member)} does not have this upload, because it began on another node, has ended or has expired; start it again`,
    );
  }
}

function readChecksum(text: string | null): string | null {
  try {
    return text === null ? null : checksumFor(text, '');
  } catch (error) {
    throw new ApiFailure(
      'invalid',
      `invalid checksum: ${(error as Error).message}`,
      '',
      invalidParameter('checksum'),
    );
  }
}

const isVisible = ({ project_uuid = '' }: Upload, projects: readonly string[] | undefined): boolean =>
  projects?.includes(project_uuid) ?? true;

function visibleUpload(member: Member, { id, projects }: z.infer<typeof by_id>): Promise<Upload> {
  return withStore(member, async (store) => {
    const upload = await store.get(id);
    if (isVisible(upload, projects)) return upload;
    throw new UploadError('unknown', 'there is no such upload');
  });
}

/**
 * Checks that the file fits into the project's disk quota, and returns the project's UUID. The quota is
 * checked again when the image is added.
 */
function projectWithSpace({ state }: Member, name: string, file_bytes: number): string {
  const project = state.get('projects', name);
  if (project === undefined) throw new ApiFailure('invalid', `there is no project ${JSON.stringify(name)}`);
  const [used, asked, limit] = [projectUsage(state, name).disk, imageMib({ file_bytes }), project.quota.disk];
  if (limit === undefined || used + asked <= limit) return project.uuid;
  throw new HttpError(
    507,
    `the upload exceeds the disk quota of project ${name}: ${used} MiB are used, it needs ${asked} MiB, and the limit is ${limit} MiB`,
  );
}

async function statusOf(member: Member, ref: z.infer<typeof by_id>): Promise<UploadStatus> {
  await readState(member, false);
  return describeUpload(member, await visibleUpload(member, ref));
}

export const upload_methods = {
  /** Checks the name and the checksum now, so that nobody sends gigabytes in vain. */
  'upload.create': clusterMethod({
    params: new_upload,
    access: createsUpload,
    async run(member, { project, ...given }): Promise<UploadStatus> {
      const wrong = checkImageName(given.name);
      if (wrong !== null) throw new ApiFailure('invalid', wrong);
      const checksum = readChecksum(given.checksum);
      await readState(member, false);
      if (member.state.get('images', given.name))
        throw new ApiFailure('exists', `image ${given.name} already exists`);
      const owner = project !== null && { project_uuid: projectWithSpace(member, project, given.size_bytes) };
      await sweepUploads(member);
      const upload = {
        ...given,
        ...owner,
        checksum,
        id: member.env.uuid(),
        offset: 0,
        mtime: member.env.wall_s(),
      };
      await withStore(member, (store) => store.create(upload));
      return describeUpload(member, upload);
    },
  }),
  'upload.list': clusterMethod({
    params: scoped,
    access,
    async run(member, { projects }): Promise<readonly UploadStatus[]> {
      const uploads = await withStore(member, (store) => store.list());
      return uploads
        .filter((upload) => isVisible(upload, projects))
        .map((upload) => describeUpload(member, upload));
    },
  }),
  'upload.get': clusterMethod({ params: by_id, access, run: statusOf }),
  /** `chunks` is the body of an HTTP request, so a client of the local socket cannot call this. */
  'upload.append': clusterMethod({
    params: by_id.extend({
      offset: z.int().min(0),
      chunks: z.custom<AsyncIterable<Uint8Array>>((value) => Symbol.asyncIterator in Object(value)),
    }),
    access,
    async run(member, { id, offset, chunks, projects }): Promise<UploadStatus> {
      await visibleUpload(member, { id, projects });
      const upload = await withStore(member, (store) =>
        store.append(id, offset, chunks, member.env.wall_s()),
      );
      return describeUpload(member, upload);
    },
  }),
  'upload.remove': clusterMethod({
    params: by_id,
    access,
    async run(member, { id, projects }): Promise<null> {
      const { status, job } = await statusOf(member, { id, projects });
      if (status === 'adding')
        throw new HttpError(409, `job ${job} is adding this upload; cancel the job first`);
      await withStore(member, (store) => store.remove(id));
      return null;
    },
  }),
};

/** The API methods behind `/skein/v1/uploads`. They concern only the node that answers. */

import * as z from 'zod';
import { checkImageName } from '../../config/validate.ts';
import { UploadError, type UploadStore } from '../../drivers/image/upload-store.ts';
import { checksumFor } from '../../text/checksum.ts';
import { needs } from '../access/bearer.ts';
import { ApiFailure } from '../api/api-server.ts';
import { HttpError } from '../api/http-error.ts';
import { clusterMethod, no_params } from '../api/method.ts';
import { readState } from '../api/read-state.ts';
import type { Member } from '../member-types.ts';
import { imageDriver } from './images.ts';
import { describeUpload, ownName, sweepUploads, type UploadStatus } from './uploads.ts';

export const new_upload = z.strictObject({
  name: z.string().describe('The name of the image'),
  size_bytes: z.int().min(1),
  checksum: z.string().max(1024).nullable().default(null).describe('The checksum of the whole file'),
  fingerprint: z.string().max(1024).nullable().default(null).describe('Any text that identifies the file'),
});

const access = needs(['cluster'], 'modify', 'uploads');
const by_id = z.object({ id: z.string() });
const http_statuses = { conflict: 409, 'too-long': 413, 'no-space': 507 } as const;

async function withStore<T>(member: Member, use: (store: UploadStore) => Promise<T>): Promise<T> {
  try {
    return await use(imageDriver(member.drivers).uploads);
  } catch (error) {
    if (!(error instanceof UploadError)) throw error;
    if (error.reason !== 'unknown') throw new HttpError(http_statuses[error.reason], error.message);
    // The body of a 404 cannot have a message.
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
    throw new ApiFailure('invalid', `invalid checksum: ${(error as Error).message}`);
  }
}

async function statusOf(member: Member, { id }: { readonly id: string }): Promise<UploadStatus> {
  await readState(member, false);
  return describeUpload(member, await withStore(member, (store) => store.get(id)));
}

export const upload_methods = {
  /** Checks the name and the checksum now, so that nobody sends gigabytes in vain. */
  'upload.create': clusterMethod({
    params: new_upload,
    access,
    async run(member, given): Promise<UploadStatus> {
      const wrong = checkImageName(given.name);
      if (wrong !== null) throw new ApiFailure('invalid', wrong);
      const checksum = readChecksum(given.checksum);
      await readState(member, false);
      if (member.state.get('images', given.name))
        throw new ApiFailure('exists', `image ${given.name} already exists`);
      await sweepUploads(member);
      const upload = { ...given, checksum, id: member.env.uuid(), offset: 0, mtime: member.env.wall_s() };
      await withStore(member, (store) => store.create(upload));
      return describeUpload(member, upload);
    },
  }),
  'upload.list': clusterMethod({
    params: no_params,
    access,
    async run(member): Promise<readonly UploadStatus[]> {
      const uploads = await withStore(member, (store) => store.list());
      return uploads.map((upload) => describeUpload(member, upload));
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
    async run(member, { id, offset, chunks }): Promise<UploadStatus> {
      const upload = await withStore(member, (store) =>
        store.append(id, offset, chunks, member.env.wall_s()),
      );
      return describeUpload(member, upload);
    },
  }),
  'upload.remove': clusterMethod({
    params: by_id,
    access,
    async run(member, { id }): Promise<null> {
      const { status, job } = await statusOf(member, { id });
      if (status === 'adding')
        throw new HttpError(409, `job ${job} is adding this upload; cancel the job first`);
      await withStore(member, (store) => store.remove(id));
      return null;
    },
  }),
};

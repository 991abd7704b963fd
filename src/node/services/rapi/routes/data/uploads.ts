/**
 * `/skein/v1/uploads`: receives a file in parts, and then adds it to the image catalog like any other file on
 * the node.
 */

import * as z from 'zod';
import { HttpError } from '../../../../base/api/http-error.ts';
import { type UploadStatus, upload_statuses } from '../../../../local/images/uploads.ts';
import { new_upload } from '../../../api/methods/upload-methods.ts';
import { having, listOf, text } from '../../answer-schema.ts';
import { bodyOf } from '../../body-schema.ts';
import type { ClusterApi } from '../../cluster-api.ts';
import { dictBody, type RapiRequest } from '../../request.ts';
import { changes, fillOpcode, get, type Resource } from '../../resource.ts';

const base = '/skein/v1/uploads';
const text_or_null = { type: ['string', 'null'] };
const fields: Readonly<Record<keyof UploadStatus, object>> = {
  id: text,
  name: text,
  project: text_or_null,
  size_bytes: { type: 'integer' },
  checksum: text_or_null,
  fingerprint: text_or_null,
  offset: { type: 'integer', description: 'The number of bytes that are stored' },
  node: text,
  path: text,
  status: { enum: upload_statuses },
  job: { type: ['integer', 'null'] },
  expires: { type: 'number' },
};
const result = (): object => having(fields);
const idOf = ({ path }: RapiRequest): { id: string } => ({ id: path['id']! });

function append(request: RapiRequest, cluster: ClusterApi): Promise<UploadStatus> {
  const offset = Number(request.query.text('offset') || Number.NaN);
  const chunks = request.body as AsyncIterable<Uint8Array>;
  return cluster.call('upload.append', { ...idOf(request), offset, chunks }, request.signal);
}

async function finish(request: RapiRequest, cluster: ClusterApi): Promise<number> {
  const upload = await cluster.call('upload.get', idOf(request), request.signal);
  const { id, status, job, checksum, project } = upload;
  if (status === 'incomplete')
    throw new HttpError(409, `the upload has only ${upload.offset} of ${upload.size_bytes} bytes`);
  if (job !== null && status !== 'failed') return job;
  const fixed = {
    image_name: upload.name,
    source: upload.path,
    node_name: upload.node,
    ...(project && { project }),
  };
  const op = fillOpcode('OP_IMAGE_ADD', { checksum, ...dictBody(request.body) }, fixed);
  // The request ID is derived from the upload, so concurrent requests get the same job.
  return cluster.submit({ ...request, request_id: `upload-${id}-${job ?? 0}` }, 'uploads', [op]);
}

export const upload_resources: readonly Resource[] = [
  get(
    base,
    'Lists the uploads on this node',
    ({ signal }, cluster) => cluster.call('upload.list', {}, signal),
    {
      access: 'write',
      result: () => listOf(result()),
    },
  ),
  changes(
    'POST',
    base,
    'Begins the upload of an image or ISO to this node',
    ({ body, signal }, cluster) =>
      cluster.call('upload.create', dictBody(body) as z.input<typeof new_upload>, signal),
    { schema: () => z.toJSONSchema(new_upload, { io: 'input' }), result },
  ),
  get(
    `${base}/{id}`,
    'Returns an upload, with the offset at which it continues',
    (request, cluster) => cluster.call('upload.get', idOf(request), request.signal),
    { access: 'write', result },
  ),
  {
    ...changes('PUT', `${base}/{id}`, 'Stores the body at `offset`, where the upload has stopped', append, {
      query: ['offset'],
      result,
    }),
    binary: true,
  },
  changes(
    'DELETE',
    `${base}/{id}`,
    'Cancels an upload, and deletes its data',
    (request, cluster) => cluster.call('upload.remove', idOf(request), request.signal),
    { result: () => ({ type: 'null' }) },
  ),
  {
    ...changes(
      'POST',
      `${base}/{id}/finish`,
      'Checks a complete upload, and adds it to the catalog',
      finish,
      {
        schema: () => bodyOf('OP_IMAGE_ADD', ['image_name', 'source', 'node_name']),
        result: () => ({ type: 'integer' }),
      },
    ),
    opcodes: ['OP_IMAGE_ADD'],
  },
];

/** `POST /skein/v1/jobs`: submits opcodes directly, including those for which Ganeti's API has no route. */

import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { objectOf } from '../body-schema.ts';
import { public_opcodes, publicOpcodeSchema, readPublicOpcode } from '../public-opcodes.ts';
import { dictBody } from '../request.ts';
import type { Resource } from '../resource.ts';

const max_opcodes = 100;

export const submit_job: Resource = {
  method: 'POST',
  path: '/skein/v1/jobs',
  access: 'write',
  about: 'Submits one job with the opcodes in `ops`',
  query: ['reason'],
  opcodes: public_opcodes,
  schema() {
    const items = {
      type: 'object',
      properties: { OP_ID: { enum: public_opcodes } },
      required: ['OP_ID'],
      oneOf: public_opcodes.map(publicOpcodeSchema),
    };
    return objectOf({ ops: { type: 'array', items, minItems: 1, maxItems: max_opcodes } }, ['ops']);
  },
  answer(request, cluster) {
    const { ops, ...others } = dictBody(request.body);
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw new HttpError(400, `Unknown body parameter ${shortened(unknown)}`);
    if (!Array.isArray(ops) || ops.length === 0 || ops.length > max_opcodes)
      throw new HttpError(400, `Invalid ops ${shortened(ops)}: expected 1 to ${max_opcodes} opcodes`);
    return cluster.submit(request, 'jobs', ops.map(readPublicOpcode));
  },
};

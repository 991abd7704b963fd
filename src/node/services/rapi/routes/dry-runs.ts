/** `POST /skein/v1/dry-runs`: tells a form what the cluster would answer, without creating a job. */

import { mayUseAlias, withOwnTemplates } from '../../../../config/disks/template-aliases.ts';
import { max_dry_runs } from '../../../../config/jobs/jobless-opcodes.ts';
import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { having, listOf, text } from '../answer-schema.ts';
import { objectOf } from '../body-schema.ts';
import { readPublicOpcode } from '../public-opcodes.ts';
import { dictBody } from '../request.ts';
import { changes, type Resource } from '../resource.ts';

const text_or_null = { type: ['string', 'null'] };
const opcode = { type: 'object', properties: { OP_ID: text }, required: ['OP_ID'] };

const route: Resource = changes(
  'POST',
  '/skein/v1/dry-runs',
  'Makes a dry run of each opcode in `ops` on its own, without a job',
  async (request, cluster) => {
    const { ops: given } = dictBody(request.body);
    if (!Array.isArray(given) || given.length === 0 || given.length > max_dry_runs)
      throw new HttpError(400, `Invalid ops ${shortened(given)}: expected 1 to ${max_dry_runs} opcodes`);
    const ops = given.map(readPublicOpcode);
    const setting = ops.some(mayUseAlias) ? await cluster.drbdSetting(request) : {};
    const jobs = ops.map((op) => ({ ops: [withOwnTemplates(op, setting)] }));
    return cluster.call('job.dry-run', { jobs }, request.signal);
  },
  {
    schema: () => objectOf({ ops: { ...listOf(opcode), minItems: 1, maxItems: max_dry_runs } }, ['ops']),
    result: () =>
      listOf(
        having({
          verdict: { enum: ['accepted', 'refused', 'unknown'] },
          refusal: {
            type: ['object', 'null'],
            properties: { message: text, reason: text, fields: { type: 'object' } },
          },
          plan: listOf(text),
          warnings: listOf(text),
          waiting: text_or_null,
          target: text_or_null,
        }),
      ),
  },
);

export const dry_runs: Resource = { ...route, only_reads: true };

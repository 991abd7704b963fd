/** Everything that one site can ask of another. Both directions are untrusted. */

import * as z from 'zod';
import * as is from '../../../config/field-schemas.ts';
import { identity_fields } from '../../../config/sites/apply-transfer.ts';
import { pointId, replicaReport } from '../../../config/sites/replica.ts';
import { replicationSchedule } from '../../../config/sites/site.ts';
import { standbyCheck, switchQuestion } from '../../../config/sites/standby-check.ts';
import { compare_call } from './compare/compare-types.ts';
import { siteAddresses } from './link/addresses.ts';
import { status_call } from './status/status-types.ts';
import { file_calls, transfer } from './transfer/file-calls.ts';

const reports = z.object({
  replicas: z.array(replicaReport).max(2_000),
  /** Where the sender's nodes listen. Older releases do not say. */
  addresses: siteAddresses.optional(),
});
const sender = replicaReport.pick({ instance: true, epoch: true });

export const site_calls = {
  /** Each side tells the other its roles. The answer follows a read barrier, so it is never stale. */
  exchange: { params: reports, result: reports },
  /** Before a planned switch: whether each instance would work. Earlier releases lack this call. */
  check: {
    params: z.object({
      instances: z.array(switchQuestion).max(2_000),
      max_age_ms: is.count,
      verifies: z.boolean(),
    }),
    result: z.object({ checks: z.array(standbyCheck).max(2_000) }),
  },
  /** What earlier releases ask instead: for each instance, why it could not be taken over and started. */
  obstacles: {
    params: z.object({
      instances: z.array(z.object({ instance: is.id, start: z.boolean() })).max(2_000),
      /** The caller will also call `verify`. */
      verifies: z.boolean().optional(),
    }),
    result: z.object({ problems: z.array(replicaReport.shape.error).max(2_000) }),
  },
  /**
   * Before a planned switch: compares the standbys. The caller repeats it with the first answer's `since`
   * until none is pending.
   */
  verify: {
    params: z.object({ instances: z.array(is.id).max(2_000), since: z.nullable(is.jobId) }),
    result: z.nullable(
      z.object({
        since: is.jobId,
        pending: is.count,
        findings: z
          .array(z.object({ instance: is.id, text: z.string().max(1_000), failed: z.boolean() }))
          .max(2_000),
      }),
    ),
  },
  /** After a planned switch: which of the instances run with a secondary replica out of sync. */
  'out-of-sync': {
    params: z.object({ instances: z.array(is.id).max(2_000) }),
    result: z.object({ instances: z.array(is.id).max(2_000) }),
  },
  /**
   * The receiver names the new point, and the point that it may build on. `wait` says why it is not ready
   * yet.
   */
  begin: {
    params: sender.extend({ ...identity_fields, name: is.instanceName }),
    result: z.union([z.object({ id: pointId, base: z.nullable(pointId) }), z.object({ wait: is.text })]),
  },
  /** All files of the point are durable. The receiver starts the job that checks and applies them. */
  complete: {
    params: sender.extend({ id: pointId, schedule: replicationSchedule, running: z.boolean() }),
    result: z.null(),
  },
  /** What has become of a complete transfer. */
  outcome: {
    params: transfer,
    result: z.union([z.enum(['pending', 'applied']), z.object({ error: is.text })]),
  },
  /** The recovery points, rehearsals and room of the caller's standbys. */
  status: status_call,
  /**
   * Each side describes what its replicated instances use. The answer also says what the caller's standbys
   * lack.
   */
  compare: compare_call,
  ...file_calls,
};

export type SiteCall = keyof typeof site_calls;
export type CallParams<C extends SiteCall> = z.infer<(typeof site_calls)[C]['params']>;
export type CallResult<C extends SiteCall> = z.infer<(typeof site_calls)[C]['result']>;

/** Asks any node of a site that answers. It ends in bounded time, and its result has been validated. */
export type AskSite = <C extends SiteCall>(
  site: string,
  call: C,
  params: CallParams<C>,
  signal?: AbortSignal,
) => Promise<CallResult<C>>;

/**
 * Defines all calls that one site can make to another. Both the parameters and the results are untrusted
 * input.
 *
 * Sites are two paired clusters. An instance runs at its primary site, and has a stopped copy (standby) at
 * the other. The standby is written from recovery points, which are backups that the primary site sends. A
 * switch is a planned move of the guests to the other site, and a rehearsal is a test boot of standbys.
 */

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
  /** The addresses at which the sender's nodes listen. Older releases omit this field. */
  addresses: siteAddresses.optional(),
});
const sender = replicaReport.pick({ instance: true, epoch: true });

export const site_calls = {
  /**
   * Each site tells the other its role for each replicated instance. The answer is computed after a read
   * barrier, so it is never stale.
   */
  exchange: { params: reports, result: reports },
  /**
   * Asks before a planned switch whether each instance would work at the other site. Earlier releases do not
   * have this call.
   */
  check: {
    params: z.object({
      instances: z.array(switchQuestion).max(2_000),
      max_age_ms: is.count,
      verifies: z.boolean(),
    }),
    result: z.object({ checks: z.array(standbyCheck).max(2_000) }),
  },
  /**
   * Earlier releases use this call instead of `check`. It returns for each instance why it could not be taken
   * over and started.
   */
  obstacles: {
    params: z.object({
      instances: z.array(z.object({ instance: is.id, start: z.boolean() })).max(2_000),
      /** True if the caller will also call `verify`. */
      verifies: z.boolean().optional(),
    }),
    result: z.object({ problems: z.array(replicaReport.shape.error).max(2_000) }),
  },
  /**
   * Compares the standbys' disks with their checksums before a planned switch. The caller repeats the call
   * with the `since` of the first answer, until no comparison is pending.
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
  /**
   * Asks after a planned switch which of the instances are running with a secondary replica that is out of
   * sync.
   */
  'out-of-sync': {
    params: z.object({ instances: z.array(is.id).max(2_000) }),
    result: z.object({ instances: z.array(is.id).max(2_000) }),
  },
  /**
   * Begins a transfer. The receiver returns the ID for the new recovery point and the ID of the point that it
   * may build on. If the receiver is not ready, it returns `wait` with the reason.
   */
  begin: {
    params: sender.extend({ ...identity_fields, name: is.instanceName }),
    result: z.union([z.object({ id: pointId, base: z.nullable(pointId) }), z.object({ wait: is.text })]),
  },
  /**
   * Tells the receiver that all files of the recovery point are durably stored. The receiver then starts the
   * job that checks and applies them.
   */
  complete: {
    params: sender.extend({ id: pointId, schedule: replicationSchedule, running: z.boolean() }),
    result: z.null(),
  },
  /** Asks whether a completed transfer is still pending, has been applied, or has failed. */
  outcome: {
    params: transfer,
    result: z.union([z.enum(['pending', 'applied']), z.object({ error: is.text })]),
  },
  /** Asks for the recovery points and rehearsals of the caller's standbys, and whether they could start. */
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

/**
 * Makes a call to any node of a site that responds. The call has a time limit, and its result is validated.
 */
export type AskSite = <C extends SiteCall>(
  site: string,
  call: C,
  params: CallParams<C>,
  signal?: AbortSignal,
) => Promise<CallResult<C>>;

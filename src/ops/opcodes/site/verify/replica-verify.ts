/**
 * Continues to compare the disks of one standby (the stopped copy of another cluster's instance) with their
 * checksums. The job may end before the comparison is complete, so its submitter must read the progress from
 * the replication record.
 */

import type { StateView } from '../../../../config/api.ts';
import type { OpInput } from '../../../../config/model.ts';
import { mayCompare } from '../../../../config/sites/comparison.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { flag, integer, name, nullable, optional, parser } from '../../../params.ts';
import { summary } from '../../../summary.ts';
import type { Opcode } from '../../../types.ts';
import { wrongState } from '../chosen.ts';
import { receiveLocks } from '../replica-receive.ts';
import { compareDisks } from './compare-disks.ts';

const parse = parser({
  site_name: name,
  instance_uuid: name,
  instance_name: nullable(name),
  since: integer(1, Number.MAX_SAFE_INTEGER),
  /** If true, the job compares only the next fixed-size part of the disks, and then ends. */
  background: optional(flag, false),
});

export const verifyOp = (site_name: string, instance_uuid: string, since: number): OpInput => ({
  OP_ID: 'OP_REPLICA_VERIFY',
  site_name,
  instance_uuid,
  since,
});

const isAnyJobWaiting = (state: StateView): boolean =>
  state
    .find('jobs', 'open')
    .some(
      ({ start_timestamp, ops }) => start_timestamp === null && ops[0]!.input.OP_ID !== 'OP_REPLICA_VERIFY',
    );

export const replicaVerify: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_REPLICA_VERIFY',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ instance_name, instance_uuid }) => summary('OP_REPLICA_VERIFY', instance_name ?? instance_uuid),
  locks: receiveLocks,
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, { instance_uuid, since, background }) {
    if (!mayCompare(ctx.state))
      throw wrongState('a comparison needs feature level 5; run skein cluster upgrade');
    await compareDisks(ctx, instance_uuid, since, () => !background && !isAnyJobWaiting(ctx.state));
    return null;
  },
};

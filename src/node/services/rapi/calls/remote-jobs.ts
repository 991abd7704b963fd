/**
 * Checks and prepares the jobs that the `skein` command submits from a workstation, before the access rule of
 * `submit` checks the caller's rights. This file does no I/O.
 */
import { hash } from 'node:crypto';
import type { OpInput } from '../../../../config/model.ts';
import { HttpError, shortened } from '../../../base/api/http-error.ts';
import type { ApiMethods } from '../../api/api-types.ts';
import { checkTagKind, internal_params, public_opcodes } from '../public-opcodes.ts';

type Submission = ApiMethods['submit']['params'];

/**
 * The opcodes that CLI commands may submit remotely, besides those that `POST /skein/v1/jobs` accepts. Those
 * that are declared as internal still need `cluster:modify`.
 */
export const command_opcodes: readonly string[] = `
  BACKUP_CONFIG CLUSTER_ACTIVATE_MASTER_IP CLUSTER_DEACTIVATE_MASTER_IP CLUSTER_REDIST_CONF CLUSTER_RENAME CLUSTER_UPGRADE
  INSTANCE_AWAIT_SYNC INSTANCE_MULTI_ALLOC NODE_FENCE_TEST NODE_GO_DOWN NODE_MODIFY_STORAGE NODE_QUERY_STORAGE NODE_QUERYVOLS
  OOB_COMMAND REPAIR_NODE_STORAGE`
  .trim()
  .split(/\s+/)
  .map((name) => `OP_${name}`);

/**
 * These are refused inside opcodes, because only the job's own fields of these names are checked against the
 * caller's rights.
 */
const job_fields = ['reason', 'priority', 'depends'];
/**
 * The sources that a client may name in a job's reason trail, which records who submitted the job and why.
 * Others are dropped, because they could misstate who submitted the job, or pass it off as the cluster's own.
 */
const client_source = /^(gnt:user|gnt:client:[\w-]+|hbal)$/;

function checkOpcode(op: OpInput): void {
  if (!public_opcodes.includes(op.OP_ID) && !command_opcodes.includes(op.OP_ID))
    throw new HttpError(
      403,
      `Forbidden: ${shortened(op.OP_ID)} is available only to root on a host of the cluster`,
    );
  const internal = [...internal_params, ...job_fields].find((name) => Object.hasOwn(op, name));
  if (internal) throw new HttpError(403, `Forbidden: the parameter ${internal} is internal`);
  checkTagKind(op);
}

/**
 * @param client Identifies the caller. It becomes part of the request ID, so that nobody can claim or repeat
 * the request of another caller.
 * @throws HttpError
 */
export function remoteSubmission(client: string, { request_id, jobs }: Submission): Submission {
  for (const { ops } of jobs) ops.forEach(checkOpcode);
  return {
    request_id: `call-${hash('sha256', JSON.stringify([client, request_id]))}`,
    jobs: jobs.map(({ reason = [], ...job }) => ({
      ...job,
      reason: reason.filter(([source]) => client_source.test(source)),
    })),
  };
}

/**
 * Checks with dry runs that the new instances of a plan can be created. Terraform plans each instance
 * separately, so this module collects them into rounds, and also checks that they all fit together.
 */

import type { OpInput } from '../../../src/config/model.ts';
import { isInstanceLeftOut } from '../../../src/errors/released-messages.ts';
import { awaitDryRun, dryRun, JobFailed, type Outcome } from '../../cluster/jobs.ts';
import { type Context, inTurn, type Session } from '../../cluster/session.ts';

/** The outcome for each instance of a round. */
type Verdicts = ReadonlyMap<OpInput, Outcome>;

interface Planned {
  readonly accepted: OpInput[];
  /** The first dry run of each set of settings. */
  readonly samples: Map<string, Promise<Outcome>>;
  /** The round that has not begun yet. */
  next: { readonly ops: OpInput[]; readonly verdicts: Promise<Verdicts> } | null;
}

/** The maximum number of instances in one request. */
const max_instances = 200;
const passed: Outcome = { warnings: [], failure: null };
const planned_in = new WeakMap<Session, Planned>();

/**
 * Instances that differ only in their name share a dry run, unless it fails. The first of them gets its
 * warnings.
 */
async function checkAlone(context: Context, { samples }: Planned, op: OpInput): Promise<Outcome> {
  const settings = JSON.stringify({ ...op, instance_name: null });
  const sample = samples.get(settings);
  if (sample && (await sample).failure === null) return passed;
  const own = dryRun(context, [op]);
  samples.set(settings, own);
  return own;
}

async function checkTogether(context: Context, ops: readonly OpInput[]): Promise<JobFailed | null> {
  if (ops.length < 2) return null;
  // Omit SSH keys and user data, which need no capacity and could exceed the size limit of a request.
  const instances = ops.map(({ OP_ID: _id, osparams: _public, osparams_private: _private, ...rest }) => ({
    ...rest,
    no_install: true,
  }));
  const path = '/2/instances-multi-alloc?dry-run=1&reason=terraform+plan';
  const { failure, warnings } = await awaitDryRun(
    context,
    await context.session.request('POST', path, { instances }),
  );
  // A multi-allocation only warns if an instance does not fit into its node group, so turn that warning into
  // a failure.
  const left_out = warnings.find(isInstanceLeftOut);
  return left_out ? new JobFailed(left_out, 'insufficient_resources', 0) : failure;
}

async function runRound(context: Context, planned: Planned, ops: readonly OpInput[]): Promise<Verdicts> {
  planned.next = null;
  if (context.session.is_applying) return new Map();
  const alone = await Promise.all(ops.map((op) => checkAlone(context, planned, op)));
  planned.accepted.push(...ops.filter((_, at) => alone[at]!.failure === null));
  const together = await checkTogether(context, planned.accepted.slice(-max_instances));
  return new Map(ops.map((op, at) => [op, { ...alone[at]!, failure: alone[at]!.failure ?? together }]));
}

/** Checks whether the instance can be created beside those that were planned before. */
export async function dryCreation(context: Context, op: OpInput): Promise<Outcome> {
  const { session } = context;
  const planned: Planned = planned_in.get(session) ?? { accepted: [], samples: new Map(), next: null };
  planned_in.set(session, planned);
  const ops = planned.next?.ops ?? [];
  ops.push(op);
  planned.next ??= { ops, verdicts: inTurn(session, () => runRound(context, planned, ops)) };
  return (await planned.next.verdicts).get(op) ?? passed;
}

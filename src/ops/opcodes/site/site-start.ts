/**
 * Starts the guests of replicated instances that this cluster (site) has taken over from a paired one. The
 * pending start is stored in their replication records, so any leader can perform it.
 */

import { waitForSite } from '../../../config/ha/cold-start.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { parser } from '../../params.ts';
import { admitStart } from '../../planning/pick-node.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { needNode } from '../common/lookup.ts';
import { setAdminState } from '../instance/instance-steps.ts';
import { startInOrder } from '../instance/start-order.ts';
import { type Chosen, replicaName } from './chosen.ts';
import { type Failure, throwFailures } from './each-instance.ts';
import { endRehearsals } from './rehearsal/clean-up.ts';

/**
 * Whether a guest that failed to start can be left to automatic repair. Repair assumes that an instance
 * marked as up has its memory on its node. So the instance must pass the capacity check, unless repair has to
 * find another node anyway.
 */
async function suitsRepair(ctx: RunContext, uuid: string): Promise<boolean> {
  const instance = ctx.state.get('instances', uuid);
  if (instance?.admin_state !== 'down') return false;
  const node = needNode(ctx.state, instance.owner.node);
  const report = ctx.ports.live(node.uuid);
  if (node.health !== 'member' || report?.boot !== node.boot) return true;
  return admitStart(ctx, instance).then(
    () => true,
    (error: unknown) => (error instanceof OpError ? false : Promise.reject(error)),
  );
}

/**
 * Records the outcome of a start. A guest that could not start is marked as up if possible, so that automatic
 * repair tries again or fails it over.
 */
async function recordStart(
  ctx: RunContext,
  step: string,
  uuid: string,
  problem: string | null,
): Promise<void> {
  const retry = problem !== null && (await ctx.learn(`${step}-retry`, () => suitsRepair(ctx, uuid)));
  const error =
    problem &&
    `it could not be started${retry ? ' yet, and repair will try again' : ''}: ${problem}`.slice(0, 1_000);
  await ctx.commitNow(step, () => {
    const up = setAdminState(ctx, uuid, 'up', 'admin');
    const started = { type: 'replica-started', time: ctx.wall(), instance: uuid, error } as const;
    return retry && ctx.state.foresee(up).ok ? [up, started] : [started];
  });
}

/**
 * Starts all instances with a pending start. The calling opcode must be declared with `waits_for_jobs`, and
 * be past its point of no return.
 */
export async function startPromoted(ctx: RunContext, step: string): Promise<readonly Failure[]> {
  const { state } = ctx;
  const due = await ctx.learn(`${step}-due`, (): readonly Chosen[] =>
    state
      .list('site_replicas')
      .filter(({ starting }) => starting)
      .map((replica) => ({ uuid: replica.instance, name: replicaName(state, replica) })),
  );
  if (due.length === 0) return [];
  const uuids = due.map(({ uuid }) => uuid);
  await endRehearsals(ctx, step, uuids);
  const mayStart = (): boolean =>
    uuids
      .flatMap((uuid) => state.get('instances', uuid) ?? [])
      .every((one) => waitForSite(state, one) === null);
  await ctx.until(
    mayStart,
    undefined,
    'the other site to answer after this cold start, or for its --start-wait to pass',
  );
  await ctx.log(`starting ${counted(due.length, 'instance')}`);
  const results = await startInOrder(ctx, step, uuids, 'this site has become the primary');
  for (const [at, { uuid, problem }] of results.entries())
    await recordStart(ctx, `${step}-record-${at}`, uuid, problem);
  return results.flatMap(({ problem }, at) =>
    problem === null
      ? []
      : [{ name: due[at]!.name, problem: `it is primary here, but did not start: ${problem}` }],
  );
}

export const siteStart: Opcode<object> = {
  id: 'OP_SITE_START',
  version: 1,
  rights: 'internal',
  waits_for_jobs: true,
  parse: parser({}),
  summary: () => summary('OP_SITE_START', null),
  locks: () => [],
  async run(ctx: RunContext) {
    ctx.pointOfNoReturn();
    await throwFailures(ctx, await startPromoted(ctx, 'start'), 'could not be started');
    return null;
  },
};

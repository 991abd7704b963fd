/**
 * Undrains a node and moves back the instances that left it because of the drain, one at a time. Running
 * instances are migrated. An instance that cannot return stays where it is and is named in the error, and the
 * next undrain tries again.
 */

import { stoppedSyncObstacle } from '../../../config/disks/stopped-sync.ts';
import type { Instance, OpInput } from '../../../config/model.ts';
import type { Named } from '../../../placement/maintenance/maintenance-plan.ts';
import { counted } from '../../../text/quantities.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { copyBehind } from '../../maintenance/trouble.ts';
import { flag, optional, parser } from '../../params.ts';
import { restartRefusal } from '../../planning/evacuation.ts';
import { gaveWay, goesDown } from '../../planning/going-down.ts';
import { forgetHome, setDrained } from '../../planning/home.ts';
import { copyOp, howItMoves, moveOp, needsCopyOp } from '../../planning/move-op.ts';
import { previewMove } from '../../preview/child-moves.ts';
import { toPower } from '../../preview/intentions.ts';
import type { Preview } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, findNode, needNode, node_ref, refOf } from '../common/lookup.ts';
import { awaitSecondCopy } from '../disk/secondary-replica.ts';
import { startAgain, stoppedByDrain } from './local-instances.ts';

const undrain_id = 'OP_NODE_UNDRAIN';

const parse = parser({
  ...node_ref,
  move_back: optional(flag, true),
  allow_restart: optional(flag, false),
});

interface UndrainParams {
  readonly node: string;
  /** If false, the instances that left stay on their current nodes for good. */
  readonly move_back: boolean;
  /** If true, running instances that cannot be migrated may be stopped and restarted on the node. */
  readonly allow_restart: boolean;
}

export const nodeUndrain: Opcode<UndrainParams> = {
  id: undrain_id,
  version: 2,
  rights: 'cluster',
  waits_for_jobs: true,
  parse(input) {
    const { node_name, node_uuid, ...rest } = parse(input);
    return { ...rest, node: refOf('node_name', node_name, node_uuid) };
  },
  summary: (given) => summary(undrain_id, given.node),
  locks: (given, state) => [
    // This is the lock that evacuations take, so an undrain and an evacuation of a node wait for each other.
    { name: `evacuation/${findNode(state, given.node)?.uuid ?? given.node}`, exclusive: true },
  ],
  async run(ctx: RunContext, given) {
    ctx.intend((preview) => previewUndrain(preview, given));
    // Completed moves are not rolled back.
    ctx.pointOfNoReturn();
    const { node, away, stopped = [] } = await ctx.learn('plan', () => makePlan(ctx, given.node));
    await setDrained(ctx, node, false);
    const not_started = await startAgain(ctx, node, stopped);
    const finish = (moved: number): { readonly moved: number } => {
      if (not_started.length === 0) return { moved };
      const names = not_started.slice(0, max_named).join('; ');
      const text = `could not start ${counted(not_started.length, 'instance')} again: ${names}; to try again: skein node undrain ${node.name}`;
      throw new OpError('OpExecError', text, 'wrong_state');
    };
    if (!given.move_back) {
      await ctx.commitNow('forget', () =>
        forgetHome(
          ctx.state,
          away.map(({ uuid }) => uuid),
          ctx.wall(),
        ),
      );
      return finish(0);
    }
    const left: string[] = [];
    let moved = 0;
    const isEnough = () => goesDown(ctx.state, node);
    for (const [at, instance] of away.entries()) {
      const found = await ctx.learn(`back-${at}`, () =>
        whatIsToDo(ctx, node, instance.uuid, given.allow_restart),
      );
      if (found === 'gives-way') {
        const so_far = `moved back ${moved} of ${counted(away.length, 'instance')}`;
        throw new OpError('OpExecError', gaveWay(node.name, so_far), 'wrong_state');
      }
      if (found === 'canceled') {
        await ctx.log(`canceled: moved back ${moved} of ${counted(away.length, 'instance')}`, 'warning');
        throw new OpCanceled();
      }
      if (found === 'restarts' && !given.allow_restart) {
        left.push(`${instance.name} (running and cannot be migrated; use --allow-restart)`);
        continue;
      }
      if (found !== 'there') {
        const what = `instance ${instance.name} back to ${node.name}`;
        ctx.progress({ text: what, done: at, total: away.length, unit: '', eta_s: null });
        await ctx.log(`${at + 1} of ${away.length}: moving ${what}`);
        // A host that was away needs time to resync. The wait happens here, where it blocks no other job that
        // needs the instance.
        if (await ctx.learn(`behind-${at}`, () => isResyncing(ctx, instance.uuid)))
          await awaitSecondCopy(ctx, `back-${at}`, instance.uuid, isEnough);
        const op = returnOp(instance, node, found, given.allow_restart);
        const { job, problem } = await runChild(
          ctx,
          `back-${at}`,
          op,
          `undraining ${ctx.job} of node ${node.name}`,
          isEnough,
        );
        if (problem !== null) {
          left.push(`${instance.name} (job ${job}: ${problem})`);
          continue;
        }
        moved += 1;
      }
      await ctx.commitNow(`forget-${at}`, () => forgetHome(ctx.state, [instance.uuid], ctx.wall()));
    }
    if (left.length === 0) return finish(moved);
    throw new OpError(
      'OpExecError',
      `could not move ${left.length} of ${counted(away.length, 'instance')} back to node ${node.name}: ${left.slice(0, max_named).join('; ')}${left.length > max_named ? '; …' : ''}; to try again: skein node undrain ${node.name}`,
      'wrong_state',
    );
  },
};

function makePlan(ctx: RunContext, ref: string) {
  const { name, uuid } = needNode(ctx.state, ref);
  const belong = ctx.state.find('instances', `home ${uuid}`);
  return {
    node: { name, uuid },
    stopped: stoppedByDrain(ctx, uuid),
    away: belong.toSorted(byName).map(({ name: own, uuid: id }) => ({ name: own, uuid: id })),
  };
}

const returnOp = (
  instance: Named,
  node: Named,
  how: 'copies' | ReturnType<typeof howItMoves>,
  allow_restart: boolean,
): OpInput => (how === 'copies' ? copyOp(instance, node) : moveOp(instance, node, how, allow_restart));

async function previewUndrain(preview: Preview, given: UndrainParams): Promise<void> {
  const { node, stopped, away } = makePlan(preview.context, given.node);
  preview.cluster.setDrained(node.uuid, false);
  for (const { uuid } of stopped) await toPower(uuid, 'start')(preview);
  for (const instance of given.move_back ? away : []) {
    const how = whatIsToDo(preview.context, node, instance.uuid, given.allow_restart);
    if (how === 'canceled' || how === 'gives-way' || how === 'there') continue;
    if (how === 'restarts' && !given.allow_restart)
      preview.refuse(instance.name, restartRefusal([instance.name]));
    else await previewMove(preview, instance, returnOp(instance, node, how, given.allow_restart), false);
  }
}

/**
 * Whether the instance's secondary replica is resyncing. A stopped instance resyncs too, for example after
 * the failover that moved it.
 */
function isResyncing({ state }: RunContext, uuid: string): boolean {
  const instance = state.get('instances', uuid);
  if (instance?.admin_state !== 'down') return copyBehind(state, uuid) !== null;
  const is_behind = instance.disks.some((disk) => state.get('disks', disk)?.mirror?.in_sync.length === 1);
  return is_behind && stoppedSyncObstacle(state, instance) === null;
}

const max_named = 10;
const byName = (a: Instance, b: Instance) => (a.name < b.name ? -1 : 1);

/**
 * Decides how an instance returns. `there` means that it is already back or was removed. `copies` means that
 * its local disks are copied while it is stopped.
 */
function whatIsToDo(
  ctx: RunContext,
  node: Named,
  uuid: string,
  allow_restart: boolean,
): 'canceled' | 'gives-way' | 'there' | 'copies' | ReturnType<typeof howItMoves> {
  if (cancelWanted(ctx)) return 'canceled';
  if (goesDown(ctx.state, node)) return 'gives-way';
  const instance = ctx.state.get('instances', uuid);
  if (instance === undefined || instance.owner.node === node.uuid) return 'there';
  const how = howItMoves(clusterOf(ctx.state), instance);
  return needsCopyOp(how, instance) && (how !== 'restarts' || allow_restart) ? 'copies' : how;
}

/**
 * Prepares a host for a clean shutdown. Its guests are moved away or shut down, according to the cluster
 * parameter `host_shutdown` (docs/guide/shutdown.md). When the host is back, the moved guests return and
 * the stopped ones are started again (node/cluster/ha/back-home.ts).
 *
 * The job has a time limit, because the host shuts down regardless of its outcome. After the limit, no more
 * guests are moved, and the remaining ones are shut down. The job never fails because of a single instance.
 */

import { levelHasCommand } from '../../../config/commands.ts';
import { hostShutdownMs } from '../../../config/ha/ha-parameters.ts';
import type { Cluster, HostShutdown, Node } from '../../../config/model.ts';
import type { EvacuationMove } from '../../../placement/allocate/evacuation-plan.ts';
import { counted } from '../../../text/quantities.ts';
import { clock_skew_s } from '../../clocks-apart.ts';
import { hasEnded, submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { integer, nullable, optional, parser } from '../../params.ts';
import { planEvacuation } from '../../planning/evacuation.ts';
import { go_down_id } from '../../planning/going-down.ts';
import { rememberHome } from '../../planning/home.ts';
import { beginPlannedMove, howItMoves, moveOp } from '../../planning/move-op.ts';
import { previewMove } from '../../preview/child-moves.ts';
import { toPower } from '../../preview/intentions.ts';
import type { Preview } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { clusterOf, findNode, needNode, node_ref, refOf } from '../common/lookup.ts';

const parse = parser({
  ...node_ref,
  /** The time limit in seconds, or null for the cluster's `host_shutdown_ms`. */
  time_limit: nullable(integer(0, 86_400)),
  /** The time in seconds that a guest has to shut down. */
  shutdown_timeout: optional(integer(0, 86_400), 120),
  /**
   * The boot counter of the host that is shutting down. If the quorum is lost first, the job may not run
   * until the host has booted again.
   */
  skein_boot: nullable(integer(0, Number.MAX_SAFE_INTEGER)),
});

interface GoDownParams {
  readonly node: string;
  readonly time_limit: number | null;
  readonly shutdown_timeout: number;
  readonly skein_boot: number | null;
}

/**
 * The maximum number of nodes that may shut down at once and still have their guests moved. If a whole server
 * room is shut down, its guests should not be moved from host to host.
 */
const maxEvacuatedNodes = (nodes: number): number => Math.max(1, nodes / 10);

/** The number of guests that are moved in parallel. */
const parallel_moves = 4;

/**
 * Moves run in parallel only from feature level 4, because a leader of an earlier release could not resume
 * such a job.
 */
export const movesAtATime = ({ feature_level }: Cluster): number => (feature_level >= 4 ? parallel_moves : 1);

/**
 * The maximum number of instances whose reason for staying is logged. Each line of the job log is a Raft log
 * entry, and the host is waiting.
 */
const max_explained = 20;

export const nodeGoDown: Opcode<GoDownParams> = {
  id: go_down_id,
  version: 2,
  rights: 'internal',
  waits_for_jobs: true,
  parse(input) {
    const { node_name, node_uuid, ...rest } = parse(input);
    return { ...rest, node: refOf('node_name', node_name, node_uuid) };
  },
  summary: (given) => summary(go_down_id, given.node),
  locks: (given, state) => [
    { name: `evacuation/${findNode(state, given.node)?.uuid ?? given.node}`, exclusive: true },
  ],
  async run(ctx: RunContext, given) {
    ctx.intend((preview) => previewGoingDown(preview, given.node));
    // There is no rollback, because even a partly finished job helps the shutdown.
    ctx.pointOfNoReturn();
    const limitSeconds = (): number => given.time_limit ?? hostShutdownMs(clusterOf(ctx.state).ha) / 1000;
    const { node, drained, may_drain, log_drains, how, until_s } = await ctx.learn('plan', () => {
      const found = needNode(ctx.state, given.node);
      return {
        node: { name: found.name, uuid: found.uuid, boot: given.skein_boot ?? found.boot },
        log_drains: levelHasCommand(clusterOf(ctx.state).feature_level, 'node-going-down'),
        // The last master candidate cannot be drained, but it shuts down anyway.
        may_drain: ctx.state
          .list('nodes')
          .some(({ uuid, master_candidate }) => master_candidate && uuid !== found.uuid)
          ? { drained: true }
          : {},
        drained: found.drained && found.returns !== 'undrained',
        how: howItGoesDown(ctx, found),
        until_s: ctx.wall() + limitSeconds(),
      };
    });
    // A node that an administrator had drained stays drained when it returns.
    const changes = { ...may_drain, returns: drained ? 'drained' : 'undrained' } as const;
    const about = { time: ctx.wall(), uuid: node.uuid };
    await ctx.commit('drain', [
      log_drains
        ? { type: 'node-going-down', ...about, boot: node.boot }
        : { type: 'node-set', ...about, changes },
    ]);
    await ctx.log(`node ${node.name} is shutting down: ${shutdown_descriptions[how]}`);
    const limit_s = limitSeconds();
    const leftMs = (): number => {
      const left_s = until_s - ctx.wall();
      // If more time is left than the limit allows, the wall clock has gone back. The host cannot wait that
      // long, so the time counts as expired.
      return left_s > limit_s + clock_skew_s ? 0 : Math.max(0, left_s) * 1000;
    };
    const moved = how === 'stop' ? 0 : await moveGuestsAway(ctx, node, how, leftMs);
    if (await ctx.learn('canceled', () => cancelWanted(ctx))) {
      await ctx.log('canceled; the moved instances return if the host stays up', 'warning');
      throw new OpCanceled();
    }
    const stopped = await shutDownRest(ctx, node, given.shutdown_timeout);
    return { moved, stopped };
  },
};

const shutdown_descriptions: { readonly [how in HostShutdown]: string } = {
  migrate: 'migrating its instances, and stopping those that cannot be migrated',
  failover: 'migrating its instances, and failing over those that cannot be migrated',
  stop: 'stopping its instances until it is back',
};

type Name = Pick<Node, 'name' | 'uuid' | 'boot'>;

function howItGoesDown({ state }: RunContext, node: Node): HostShutdown {
  return tooManyGoDown(state.list('nodes'), node) ? 'stop' : (clusterOf(state).ha.host_shutdown ?? 'migrate');
}

const leaves = (way: EvacuationMove['how'], may_restart: boolean): boolean =>
  way === 'migrates' || (way === 'restarts' && may_restart);

async function previewGoingDown(preview: Preview, ref: string): Promise<void> {
  const { context: ctx, cluster } = preview;
  const node = needNode(ctx.state, ref);
  const how = howItGoesDown(ctx, node);
  const may_restart = how === 'failover';
  cluster.setDrained(node.uuid, true);
  const request = { node: node.uuid, to: null, mode: 'primary-only' } as const;
  const plan = how === 'stop' ? null : await planEvacuation(ctx.state, ctx.ports.placement.report, request);
  for (const { instance, to, how: way } of plan?.moves ?? []) {
    if (!leaves(way, may_restart)) continue;
    // A move that fails does not fail the job. Its guest is stopped with the rest.
    const op = moveOp(instance, to, way, may_restart);
    if (await previewMove(preview.fork(), instance, op, true)) await previewMove(preview, instance, op, true);
  }
  for (const { uuid, admin_state } of ctx.state.find('instances', `owner ${node.uuid}`))
    if (admin_state === 'up') await toPower(uuid, 'stop')(preview);
}

function tooManyGoDown(nodes: readonly Node[], self: Node): boolean {
  const down = nodes.filter(({ uuid, returns }) => uuid === self.uuid || returns !== undefined);
  return down.length > maxEvacuatedNodes(nodes.length);
}

/**
 * Returns the names of the secondary nodes that have only just returned. They can take this node's guests
 * after about a minute.
 */
function returningSecondaries({ state }: RunContext, { uuid }: Name): readonly string[] {
  const disks = state
    .find('instances', `owner ${uuid}`)
    .flatMap(({ admin_state, disks }) => (admin_state === 'up' ? disks : []));
  return [...new Set(disks.flatMap((disk) => state.get('disks', disk)?.mirror?.nodes ?? []))]
    .flatMap((other) => (other === uuid ? [] : (state.get('nodes', other) ?? [])))
    .flatMap(({ name, health }) => (health === 'returning' ? name : []));
}

/**
 * Moves the guests that can leave now, and then those that had to wait for their secondary node. Resolves to
 * the number of guests moved.
 */
async function moveGuestsAway(
  ctx: RunContext,
  node: Name,
  how: HostShutdown,
  leftMs: () => number,
): Promise<number> {
  const plan = async () => {
    const awaited = returningSecondaries(ctx, node);
    const request = { node: node.uuid, to: null, mode: 'primary-only' } as const;
    const { moves, stuck } = await planEvacuation(ctx.state, ctx.ports.placement.report, request);
    const at_a_time = movesAtATime(clusterOf(ctx.state));
    return { moves, stuck, awaited, at_a_time };
  };
  // The defaults are for a job that an earlier release began, which recorded only the moves.
  let { moves, stuck = [], awaited = [], at_a_time = 1 } = await ctx.learn('moves', plan);
  const leaving = { node, how, leftMs, at_a_time };
  let moved = await moveAll(ctx, leaving, moves, 0);
  if (awaited.length > 0 && stuck.length > 0) {
    const first = moves.length;
    const what = `the secondary ${awaited.length === 1 ? 'node' : 'nodes'} ${awaited.join(', ')} to become stable`;
    await ctx.log(`waiting for ${what}`);
    ({ moves, stuck } = await ctx.learn('later-moves', async () => {
      const isOver = () => returningSecondaries(ctx, node).length === 0 || cancelWanted(ctx);
      await ctx.until(isOver, leftMs(), what);
      return plan();
    }));
    moved += await moveAll(ctx, leaving, moves, first);
  }
  for (const { instance, reason } of stuck.slice(0, max_explained))
    await ctx.log(`instance ${instance.name} cannot leave: ${reason}`, 'warning');
  return moved;
}

interface Leaving {
  readonly node: Name;
  readonly how: HostShutdown;
  readonly leftMs: () => number;
  readonly at_a_time: number;
}

/**
 * Runs the moves until the time is up, and resolves to the number of guests moved. It awaits them in the
 * order in which they began, because a new leader must replay the same steps in the same order.
 * @param first The number of the first move, which is used in the step names.
 */
async function moveAll(
  ctx: RunContext,
  { node, how, leftMs, at_a_time }: Leaving,
  moves: readonly EvacuationMove[],
  first: number,
): Promise<number> {
  const may_restart = how === 'failover';
  const under_way: (() => Promise<void>)[] = [];
  let moved = 0;
  let explained = 0;
  for (const [at, { instance, to, how: planned }] of moves.entries()) {
    if (under_way.length >= at_a_time) await under_way.shift()!();
    const found = await ctx.learn(`move-${first + at}`, () => {
      // The job never exceeds its time limit, even if the wall clocks of two leaders differ.
      if (leftMs() === 0 || cancelWanted(ctx)) return 'late';
      if (ctx.state.get('nodes', node.uuid)?.boot !== node.boot) return 'gone';
      const now = ctx.state.get('instances', instance.uuid);
      if (now?.owner.node !== node.uuid) return 'gone';
      const way = howItMoves(clusterOf(ctx.state), now);
      return leaves(way, may_restart) ? way : 'stays';
    });
    if (found === 'late') {
      await ctx.log(`timed out; ${counted(moves.length - at, 'instance')} not moved`, 'warning');
      break;
    }
    if (found === 'stays' && planned === 'restarts' && !may_restart && explained++ < max_explained)
      await ctx.log(
        `instance ${instance.name} cannot leave: it cannot be live-migrated, and host_shutdown=${how} does not restart it elsewhere`,
        'warning',
      );
    if (found === 'gone' || found === 'stays') continue;
    ctx.progress({ text: instance.name, done: at, total: moves.length, unit: '', eta_s: null });
    const op = moveOp(instance, to, found, may_restart);
    const finish = await beginPlannedMove(ctx, `move-${first + at}`, op, `node ${node.name} goes down`);
    under_way.push(async () => {
      const { job, problem } = await finish(() => leftMs() === 0, leftMs());
      if (problem !== null)
        return ctx.log(`instance ${instance.name} was not moved (job ${job}): ${problem}`, 'warning');
      await ctx.commitNow(`home-${first + at}`, () =>
        rememberHome(ctx.state, instance.uuid, node.uuid, ctx.wall()),
      );
      moved += 1;
    });
  }
  for (const finish of under_way) await finish();
  return moved;
}

/**
 * Shuts down all remaining guests at once, and resolves to their number. They stay marked as up, so that the
 * node starts them when it is back.
 */
async function shutDownRest(ctx: RunContext, node: Name, timeout_s: number): Promise<number> {
  const rest = await ctx.learn('rest', () =>
    // If the host has already rebooted, the guests that run there now must not be stopped.
    ctx.state.get('nodes', node.uuid)?.boot !== node.boot
      ? []
      : ctx.state
          .find('instances', `owner ${node.uuid}`)
          .filter(({ admin_state }) => admin_state === 'up')
          .map(({ name, uuid }) => ({ name, uuid })),
  );
  if (rest.length === 0) return 0;
  // This node is first recorded as the `home` of these instances, so that nothing restarts them before the
  // host is back.
  await ctx.commitNow('wait', () =>
    rest.flatMap(({ uuid }) => {
      const now = ctx.state.get('instances', uuid);
      const is_new = now?.owner.node === node.uuid && now.home === undefined;
      const home = {
        type: 'instance-set',
        time: ctx.wall(),
        uuid,
        if_epoch: null,
        changes: { home: node.uuid },
      } as const;
      return is_new ? [home] : [];
    }),
  );
  const jobs = await submitChildren(
    ctx,
    'stop',
    rest.map(({ name, uuid }) => ({
      OP_ID: 'OP_INSTANCE_SHUTDOWN',
      instance_name: name,
      instance_uuid: uuid,
      timeout: timeout_s,
      no_remember: true,
    })),
    `node ${node.name} goes down`,
  );
  await ctx.until(
    () => jobs.every((job) => hasEnded(ctx, job)),
    undefined,
    `the instances to shut down (timeout: ${timeout_s} s)`,
  );
  await ctx.log(`stopped until node ${node.name} is back: ${rest.map(({ name }) => name).join(', ')}`);
  return rest.length;
}

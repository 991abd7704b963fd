/**
 * Raises the feature level of the cluster once the software of every node supports a higher one, or lowers it
 * before an older version is installed again. Offline nodes do not block the change, and with `force` neither
 * do lost nodes. Such nodes are named in the job log, and rejoin once they run a version that supports the
 * level.
 */

import { switch_level } from '../../../config/disks/switched.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import { first_level, levelHas, mirror_flushes_level } from '../../../config/levels.ts';
import type { Node } from '../../../config/model.ts';
import { tooOldNodes, unreported_version } from '../../../config/nodes/node-versions.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, nullable, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_params, cluster_shared, clusterOf, isLost } from '../common/lookup.ts';
import { downgradeChanges } from '../instance/machine/machine-changes.ts';
import { hasMachineRecords } from '../instance/machine/new-machine.ts';

const parse = parser({ level: nullable(integer(1, 1_000_000)), force: optional(flag, false) });

interface Choice {
  readonly level: number;
  readonly here: readonly { readonly name: string; readonly uuid: string }[];
  readonly away: readonly string[];
}

/** @throws OpError that names the nodes that do not support the level. */
function choose(ctx: RunContext, { level: asked, force }: ReturnType<typeof parse>): Choice {
  const nodes = ctx.state.list('nodes');
  const lost = nodes.filter((node) => isLost(node) && !node.offline).map(({ name }) => name);
  if (lost.length > 0 && !force) {
    const text = `some nodes are down: ${lost.join(', ')}; use --force to continue without them; they cannot rejoin until their version supports the new level`;
    throw new OpError('OpPrereqError', text, 'wrong_state');
  }
  const isAway = (node: Node): boolean => node.offline || isLost(node);
  const here = nodes.filter((node) => !isAway(node));
  const known = here.map(({ name, uuid }) => {
    const live = ctx.ports.live(uuid);
    if (live !== undefined)
      return { name, version: live.version ?? unreported_version, ...(live.levels ?? first_level) };
    throw new OpError(
      'OpPrereqError',
      `no heartbeat from node ${name} yet; try again`,
      'temp_insufficient_resources',
    );
  });
  const too_old = asked === null ? tooOldNodes(known) : null;
  if (too_old !== null)
    throw new OpError('OpPrereqError', `${too_old}; install the new version on them first`, 'wrong_state');
  const highest = Math.min(...known.map(({ newest }) => newest));
  const level = asked ?? Math.max(highest, clusterOf(ctx.state).feature_level);
  const without = known.filter(({ oldest, newest }) => level < oldest || level > newest);
  if (without.length > 0) {
    const names = without.map(({ name, oldest, newest }) => `${name} (${oldest} to ${newest})`).join(', ');
    throw new OpError('OpPrereqError', `feature level ${level} is not supported by ${names}`, 'wrong_state');
  }
  return {
    level,
    here: here.map(({ name, uuid }) => ({ name, uuid })),
    away: nodes.filter(isAway).map(({ name }) => name),
  };
}

/**
 * Makes each node save its state, so that an older version finds no unknown Raft log entry. Then logs whether
 * an older version may be installed.
 */
async function prepareDowngrade(ctx: RunContext, { level, here, away }: Choice): Promise<void> {
  const answers = await Promise.all(
    here.map(({ name, uuid }) => ctx.step(`flush-${name}`, uuid, 'node.flush', {}, { tolerate_lost: true })),
  );
  const late = [...away, ...here.filter((_, at) => answers[at] === null).map(({ name }) => name)];
  const forwarding = answers.flatMap((answer) =>
    answer === null || answer === true
      ? []
      : [
          ...new Set([
            ...(level < mirror_flushes_level ? answer.forwarding : []),
            ...(level < switch_level ? (answer.pausing ?? []) : []),
          ]),
        ],
  );
  if (forwarding.length > 0)
    await ctx.log(
      `before you install an older version, migrate these instances or stop and start them, because their mirrored disks could hang otherwise: ${forwarding.join(', ')}`,
      'warning',
    );
  if (late.length > 0)
    await ctx.log(
      `do not install an older version on ${late.join(', ')} yet: run this command again when they are up`,
    );
  else if (forwarding.length === 0)
    await ctx.log(`you can now install a version that supports only feature level ${level}`);
}

/**
 * Has the nodes report what their running guests see, before a restart or a failover could change it. A node
 * that misses this step reports by itself as soon as it can.
 */
async function recordMachines(ctx: RunContext, nodes: Choice['here']): Promise<void> {
  const missed = await Promise.all(
    nodes.map(({ name, uuid }) =>
      ctx.step(`machines-${name}`, uuid, 'node.report-machines', {}, { tolerate_lost: true }).then(
        (answer) => answer?.failed ?? [`those on ${name}`],
        (error: unknown) => (error instanceof OpError ? [`those on ${name}`] : Promise.reject(error)),
      ),
    ),
  );
  if (missed.flat().length > 0)
    await ctx.log(
      `the slots of these running guests are not recorded yet, so do not restart them until skein instance info shows their slots: ${missed.flat().join(', ')}`,
      'warning',
    );
}

/** What the change of the level means for the records of machines. */
function planMachines({ state }: RunContext, { level, here }: Choice) {
  const will_have = levelHas(level, 'the record of a machine');
  const runsGuests = ({ uuid }: Choice['here'][number]): boolean =>
    state
      .find('instances', `owner ${uuid}`)
      .some(({ admin_state, hypervisor }) => admin_state === 'up' && hypervisorHas(hypervisor, 'qemu'));
  return {
    reporting: will_have && !hasMachineRecords(state) ? here.filter(runsGuests) : [],
    forgotten: will_have ? [] : downgradeChanges(state),
  };
}

export const clusterUpgrade: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_UPGRADE',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ level }) => summary('OP_CLUSTER_UPGRADE', level === null ? null : `${level}`),
  locks: () => [cluster_shared, cluster_params],
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('level', () => {
      const choice = choose(ctx, given);
      return { ...choice, ...planMachines(ctx, choice), before: clusterOf(ctx.state).feature_level };
    });
    // The plans of earlier releases lack the last two fields.
    const { level, before, here, away, reporting = [], forgotten = [] } = plan;
    for (const text of forgotten) await ctx.log(text, 'warning');
    if (level === before) await ctx.log(`the cluster is already at feature level ${level}`);
    else {
      const changes = { feature_level: level };
      await ctx.commit('level', [{ type: 'cluster-set', time: ctx.wall(), changes }]);
      await ctx.log(`changed the feature level from ${before} to ${level}`);
    }
    await recordMachines(ctx, reporting);
    if (level > before && away.length > 0)
      await ctx.log(
        `these nodes were skipped, and can rejoin only with a version that supports feature level ${level}: ${away.join(', ')}`,
      );
    if (given.level !== null && level <= before) await prepareDowngrade(ctx, { level, here, away });
    return level;
  },
};

/**
 * Removes disks that an instance no longer has. Each host with a replica is notified while the disks still
 * belong to the instance. A host that is unreachable at the time of the removal can therefore delete them by
 * itself later.
 */
import { isReachableEverywhere } from '../../../config/ha/protected.ts';
import { levelHas } from '../../../config/levels.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import { clusterOf } from '../common/lookup.ts';

/**
 * Notifies the nodes of the coming removal. Call it before the disks are removed from the configuration.
 * Nodes that another step has already notified can be left out.
 */
export async function announceRemoval(
  ctx: RunContext,
  former: readonly PlacedDisk[],
  nodes: readonly string[],
  prefix = '',
): Promise<void> {
  const args = { disks: former };
  const undo = { verb: 'disk.discard', args } as const;
  for (const [at, node] of nodes.entries()) {
    const notified = await ctx.step(`${prefix}announce-${at}`, node, 'disk.discard', args, {
      undo,
      tolerate_lost: true,
    });
    if (notified && !forgetsSteps(ctx)) continue;
    const is_stored = await storeNotice(ctx, `${prefix}notice-${at}`, node, former);
    if (notified) continue;
    const name = ctx.state.get('nodes', node)?.name ?? node;
    const later = is_stored ? 'it deletes them' : 'skein cluster verify lists the files';
    await ctx.log(
      `node ${name} is down, so the old disks remain on it; when it is back, ${later}`,
      'warning',
    );
  }
}

/**
 * Past the point of no return, a node does not store the undo action of a step, so it needs the notice in the
 * replicated state even if it answers. A leader of an older release could not resume a job with that step.
 */
const forgetsSteps = (ctx: RunContext): boolean =>
  ctx.isPastNoReturn() && levelHas(clusterOf(ctx.state).feature_level, 'a removal that outlasts a reboot');

/** Stores the notice for a node in the replicated state. Returns false if that is impossible. */
async function storeNotice(
  ctx: RunContext,
  step: string,
  node: string,
  former: readonly PlacedDisk[],
): Promise<boolean> {
  // A job that began below this level is resumed without the step.
  if (![null, step].includes(ctx.upcoming())) return false;
  if (!levelHas(clusterOf(ctx.state).feature_level, 'a removal that waits for a dead host')) return false;
  const disks = former.map(({ template, spec }) => ({ template, spec }));
  const removal = { id: `${ctx.job}.${ctx.op}.${step}`, job: ctx.job, node, disks };
  const [is_stored] = await ctx.commit(step, [{ type: 'removal-announce', time: ctx.wall(), removal }]);
  return is_stored === true;
}

/**
 * If the instance's primary node cannot delete disks on shared storage, at most this many other nodes are
 * asked to do it.
 */
const max_substitutes = 3;

/**
 * Deletes the disks from the nodes, after they were removed from the configuration. A node that cannot do it
 * now does it later.
 */
export async function removeFormer(
  ctx: RunContext,
  former: readonly PlacedDisk[],
  owner: string,
  others: readonly string[],
  prefix = '',
): Promise<void> {
  const discard = async (name: string, node: string): Promise<boolean> => {
    try {
      const done = await ctx.step(
        `${prefix}${name}`,
        node,
        'disk.discard',
        { disks: former },
        { tolerate_lost: true },
      );
      if (done !== null && done !== true) await ctx.log(done.kept, 'warning');
      return done !== null;
    } catch (error) {
      if (!(error instanceof OpError)) throw error;
      await ctx.log(
        `an old disk could not be removed and will be removed later: ${error.message}`,
        'warning',
      );
      return false;
    }
  };
  const gone = await discard('discard', owner);
  for (const [at, node] of others.entries()) await discard(`discard-other-${at}`, node);
  if (gone || !former.every(({ template }) => isReachableEverywhere({ disk_template: template }, []))) return;
  const instead = await ctx.learn(`${prefix}instead`, () =>
    ctx.state
      .list('nodes')
      .filter(({ uuid }) => uuid !== owner && ctx.ports.live(uuid) !== undefined)
      .slice(0, max_substitutes)
      .map(({ uuid }) => uuid),
  );
  for (const [at, node] of instead.entries()) if (await discard(`discard-instead-${at}`, node)) return;
}

/**
 * Disks that an instance has no more. Each host that has a copy is told of them while they are still the
 * instance's, so that it removes them by itself if it is lost when it comes to that.
 */
import { isReachableEverywhere } from '../../../config/ha/protected.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';

/**
 * Before the log takes them from the instance; hosts that were told by another step need not be told again.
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
    const told = await ctx.step(`${prefix}announce-${at}`, node, 'disk.discard', args, {
      undo,
      tolerate_lost: true,
    });
    if (told) continue;
    const name = ctx.state.get('nodes', node)?.name ?? node;
    await ctx.log(
      `node ${name} is down, so the old disks remain on it; when it is back, skein cluster verify lists the files`,
      'warning',
    );
  }
}

/** Nodes that are asked instead of one that is lost, for disks that they reach too. */
const most_instead = 3;

/** After that; a host that cannot do it now does it later. */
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
      return done === true;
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
      .slice(0, most_instead)
      .map(({ uuid }) => uuid),
  );
  for (const [at, node] of instead.entries()) if (await discard(`discard-instead-${at}`, node)) return;
}

/** What a maintenance must not go on with: whatever is wrong in the cluster just now. */
import type { StateView } from '../../config/api.ts';
import type { Node } from '../../config/model.ts';
import type { RunContext } from '../engine/op-context.ts';
import { untilOrStuck } from '../engine/progress-timeout.ts';
import type { LiveNode } from '../types.ts';
import { cancelWanted } from './hold.ts';

/** A node that has not been heard for this long is not well, whatever its record says. */
const quiet_ms = 10_000;

/** Null: all is well. Otherwise a sentence for people. */
export function troubleOf(state: StateView, live: (uuid: string) => LiveNode | undefined): string | null {
  const troubles = state.list('nodes').flatMap((node) => {
    if (node.offline) return [];
    if (node.health !== 'member') return [`node ${node.name} is ${node.health}`];
    const seen = live(node.uuid);
    return seen === undefined || seen.age_ms > quiet_ms ? [`node ${node.name} is unreachable`] : [];
  });
  if (troubles.length === 0) return null;
  const shown = troubles.slice(0, 5).join(', ');
  return troubles.length > 5 ? `${shown} and ${troubles.length - 5} more` : shown;
}

/** A new leader has heard nobody yet, and a node that returns is not at once a member again. */
const patience_ms = 60_000;

/**
 * Copies are brought up to date after each reboot, and large disks take their time. It begins anew while they
 * advance.
 */
const copies_patience_ms = 2 * 60 * 60 * 1000;

/** What the nodes have left to resync. */
function leftBytes({ state, ports }: RunContext): number {
  return state
    .list('nodes')
    .flatMap(({ uuid }) => ports.live(uuid)?.mirrors ?? [])
    .reduce((sum, { left_bytes }) => sum + left_bytes, 0);
}

/**
 * A running instance with a second copy that does not count, on a node that is there: it must not lose its
 * own node now. null: there is none.
 * @param instance uuid of the only one that is asked for
 */
export function copyBehind(state: StateView, instance?: string): string | null {
  const behind = state
    .find('disks', 'behind')
    .find(
      (disk) =>
        disk.mirror !== undefined &&
        (instance === undefined || disk.instance === instance) &&
        disk.mirror.nodes.every((node) => isThere(state.get('nodes', node))) &&
        state.get('instances', disk.instance)?.admin_state === 'up',
    );
  if (behind === undefined) return null;
  const { name } = state.get('instances', behind.instance)!;
  return `the secondary replica of ${behind.iv_name} of instance ${name} is out of sync`;
}

const isThere = (node: Node | undefined): boolean =>
  node !== undefined && !node.offline && ['member', 'returning'].includes(node.health);

/** Null: all is well, or is soon. Otherwise what stays wrong, or is when the job is canceled. */
export async function lastingTrouble(ctx: RunContext): Promise<string | null> {
  const trouble = () => troubleOf(ctx.state, ctx.ports.live);
  const found = () => trouble() ?? copyBehind(ctx.state);
  const wait = () =>
    untilOrStuck(ctx, () => found() === null || cancelWanted(ctx), {
      timeout_ms: copies_patience_ms,
      what: 'all nodes to be healthy and all mirrored disks to be in sync',
      // A host that falls silent for a moment while copies are waited for has as much time as any.
      isStuck: () => trouble() !== null,
      stuck_ms: patience_ms,
    });
  // A resync that has not begun reports nothing.
  let before = leftBytes(ctx) || Infinity;
  while ((await wait()) === 'late' && leftBytes(ctx) > 0 && leftBytes(ctx) < before) before = leftBytes(ctx);
  return found();
}

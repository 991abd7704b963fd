/**
 * Detects the cluster problems during which a maintenance must not proceed: unhealthy nodes, and replicas
 * that are out of sync.
 */
import type { StateView } from '../../config/api.ts';
import type { Node } from '../../config/model.ts';
import type { RunContext } from '../engine/op-context.ts';
import { untilOrStuck } from '../engine/progress-timeout.ts';
import type { LiveNode } from '../types.ts';
import { cancelWanted } from './hold.ts';

/** A node without a heartbeat for this long counts as unreachable, even if its recorded health is good. */
const unreachable_after_ms = 10_000;

/** Describes the nodes that are unhealthy or unreachable. Returns null if there are none. */
export function troubleOf(state: StateView, live: (uuid: string) => LiveNode | undefined): string | null {
  const troubles = state.list('nodes').flatMap((node) => {
    if (node.offline) return [];
    if (node.health !== 'member') return [`node ${node.name} is ${node.health}`];
    const seen = live(node.uuid);
    if (seen?.data_directory_failed) return [`node ${node.name} cannot write its data directory`];
    return seen === undefined || seen.age_ms > unreachable_after_ms
      ? [`node ${node.name} is unreachable`]
      : [];
  });
  if (troubles.length === 0) return null;
  const shown = troubles.slice(0, 5).join(', ');
  return troubles.length > 5 ? `${shown} and ${troubles.length - 5} more` : shown;
}

/**
 * How long nodes may be unhealthy before that counts as a problem. A new leader has not received any
 * heartbeats yet, and a returning node needs time to become healthy.
 */
const grace_period_ms = 60_000;

/**
 * How long to wait for the resyncs after a reboot, which are slow for large disks. The timeout starts again
 * as long as they make progress.
 */
const resync_timeout_ms = 2 * 60 * 60 * 1000;

/** Returns how many bytes all nodes still have to resync. */
function leftBytes({ state, ports }: RunContext): number {
  return state
    .list('nodes')
    .flatMap(({ uuid }) => ports.live(uuid)?.mirrors ?? [])
    .reduce((sum, { left_bytes }) => sum + left_bytes, 0);
}

/**
 * Describes a running instance whose secondary replica is out of sync although both of its nodes are up. Its
 * primary node must not go down now. Returns null if there is no such instance.
 * @param instance If given, only the instance with this UUID is checked.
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

/**
 * Waits for the cluster to become healthy, and returns null if it does. Otherwise returns the problem that
 * remains when the wait times out or the job is canceled.
 */
export async function lastingTrouble(ctx: RunContext): Promise<string | null> {
  const trouble = () => troubleOf(ctx.state, ctx.ports.live);
  const found = () => trouble() ?? copyBehind(ctx.state);
  const wait = () =>
    untilOrStuck(ctx, () => found() === null || cancelWanted(ctx), {
      timeout_ms: resync_timeout_ms,
      what: 'all nodes to be healthy and all mirrored disks to be in sync',
      // A host that becomes unreachable during the long wait for resyncs gets the same short grace period as
      // at any other time.
      isStuck: () => trouble() !== null,
      stuck_ms: grace_period_ms,
    });
  // A resync that has not begun reports no remaining bytes.
  let before = leftBytes(ctx) || Infinity;
  while ((await wait()) === 'late' && leftBytes(ctx) > 0 && leftBytes(ctx) < before) before = leftBytes(ctx);
  return found();
}

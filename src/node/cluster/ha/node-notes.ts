/**
 * Records the node conditions `suspect`, `heard` (reachable again) and `repaired` in the Raft log
 * (docs/reference/repair.md, "Node conditions"). No repair waits for these entries. One entry, which covers
 * all nodes, is proposed at a time. Even if a node's link flaps, one leader records it as suspect at most
 * once per `calmMs`.
 */
import { type Command, levelHasCommand } from '../../../config/commands.ts';
import type { Instance, Node, NodeNote } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { pause_at } from '../lease/node-lease.ts';
import { durationText } from './duration-text.ts';
import { isSuspect, silentMs } from './evidence.ts';
import { calmMs } from './observe.ts';
import type { HaWorld } from './world.ts';

/**
 * Whether the instance failed over from `lost_node` and should run, but its new node does not report the
 * guest.
 */
export function isDownAfter(lost_node: string, instance: Instance, live: HaWorld['live']): boolean {
  const { uuid, admin_state, owner, owner_log } = instance;
  if (admin_state !== 'up') return false;
  // Find the original failover. Further moves after a failed start are recorded with the kind `stopped`, and
  // are skipped.
  const last = owner_log.findLast(({ evidence }) => evidence.kind !== 'stopped');
  if (last?.from?.node !== lost_node || last.evidence.kind === 'migrated') return false;
  return live.get(owner.node)?.guests.some((guest) => guest.uuid === uuid) !== true;
}

function isRepaired({ instances, disks, live }: HaWorld, { uuid }: Node): boolean {
  const copied = new Set(
    disks.filter(({ mirror }) => mirror?.nodes.includes(uuid)).map((disk) => disk.instance),
  );
  return !instances.some(
    (one) =>
      isDownAfter(uuid, one, live) ||
      (one.admin_state === 'up' && (one.owner.node === uuid || copied.has(one.uuid))),
  );
}

/** Returns the node's new condition, or null if the recorded one still applies. */
function noteOf(world: HaWorld, node: Node): NodeNote | null {
  const { uuid } = node;
  const last = node.noted?.condition ?? 'heard';
  if (isLost(node))
    return last !== 'repaired' && isRepaired(world, node)
      ? {
          uuid,
          condition: 'repaired',
          reason: 'no instance that should be running depends on this node any more',
        }
      : null;
  const silent_ms = Math.round(silentMs(world, uuid));
  // An outage that ends before the node pauses its guests, such as a restart of its agent, is not worth an
  // entry.
  if (last !== 'suspect' && silent_ms > pause_at * world.ha.lease_ms)
    return { uuid, condition: 'suspect', reason: `no heartbeat for ${durationText(silent_ms)}` };
  return last !== 'heard' && world.heard.has(uuid) && !isSuspect(world, uuid)
    ? { uuid, condition: 'heard', reason: `reachable again (was ${last})` }
    : null;
}

/**
 * Returns the function that the leader calls in each pass of its HA loop.
 * @param propose It must never reject.
 */
export function createNodeNotes(propose: (command: Command) => Promise<void>): (world: HaWorld) => void {
  const rests_until_ms = new Map<string, number>();
  let busy = false;
  return (world) => {
    if (busy || !levelHasCommand(world.cluster.feature_level, 'nodes-noted')) return;
    for (const [uuid, until_ms] of rests_until_ms) if (world.now_ms >= until_ms) rests_until_ms.delete(uuid);
    const notes = world.nodes
      .map((node) => noteOf(world, node))
      .filter((note) => note !== null)
      .filter(({ uuid, condition }) => condition !== 'suspect' || !rests_until_ms.has(uuid));
    if (notes.length === 0) return;
    // If most nodes seem unreachable, it is more likely that the leader itself was paused or is cut off.
    const there = world.nodes.filter((node) => !isLost(node));
    if (there.filter(({ uuid }) => isSuspect(world, uuid)).length > there.length / 2) return;
    for (const { uuid, condition } of notes)
      if (condition === 'suspect') rests_until_ms.set(uuid, world.now_ms + calmMs(world.ha));
    busy = true;
    void propose({ type: 'nodes-noted', time: world.wall_s, notes }).finally(() => {
      busy = false;
    });
  };
}

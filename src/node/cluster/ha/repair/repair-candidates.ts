/**
 * Selects the instances that the functions which decide on repairs get to see: all except those "at rest",
 * which need nothing (docs/internals/planner.md). The result for a node is cached until
 * it reboots, or until its instances, their disks, its guests or the set of nodes in good standing change. A
 * pass over a healthy cluster thus examines no instance that is at rest.
 *
 * If you make one of those functions act on or count an instance that {@link isAtRest} excludes, change that
 * function too.
 */

import type { StateView } from '../../../../config/api.ts';
import { currentNodes } from '../../../../config/disks/generations.ts';
import { type Kept, keep } from '../../../../config/memoize.ts';
import type { Disk, Instance, Node } from '../../../../config/model.ts';
import { hungShares } from '../../../../ops/opcodes/disk/shared-storage.ts';
import { diskHang, primaryStall } from '../../../../ops/opcodes/disk/stalled-storage.ts';
import { hasLostNetwork } from '../../../../ops/planning/cut-off.ts';
import { lostDevices } from '../../../../ops/planning/device-view.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { type EvidenceView, evidenceFor, isHealthy } from '../evidence.ts';
import type { HaView } from '../ha-types.ts';
import { hasFailedStateDisk } from '../planner/symptoms/failed-state-disk.ts';
import type { HaWorld } from '../world.ts';
import { isReportedDown } from './attempts.ts';

type NodeView = EvidenceView & Pick<HaView, 'live'>;

/**
 * Returns the candidates, sorted by UUID, and their disks.
 * @param also The UUIDs of instances to include even if they are at rest: those with repair jobs.
 */
export type RepairCandidates = (
  view: NodeView,
  also: Iterable<string>,
) => Pick<HaWorld, 'instances' | 'disks'>;

/** Each leader creates one selector, whose cache lasts for its term. */
export function createRepairCandidates(state: Pick<StateView, 'get' | 'find'>): RepairCandidates {
  let standing: Kept<ReadonlySet<string>> | undefined;
  let on_nodes = new Map<string, Kept<readonly Instance[]>>();
  const disksOf = ({ disks }: Instance): readonly Disk[] =>
    disks.map((uuid) => state.get('disks', uuid)).filter((disk) => disk !== undefined);

  return (view, also) => {
    const uuids = view.nodes.filter((node) => isInGoodStanding(view, node)).map(({ uuid }) => uuid);
    standing = keep(standing, uuids, () => new Set(uuids));
    const good = standing.value;
    on_nodes = new Map(
      view.nodes.map((node) => {
        const owned = state.find('instances', `owner ${node.uuid}`);
        const live = good.has(node.uuid) ? view.live.get(node.uuid) : undefined;
        const unsettled = () => owned.filter((one) => !isAtRest(one, disksOf, live, good));
        return [node.uuid, keep(on_nodes.get(node.uuid), [owned, good, live?.boot, live?.guests], unsettled)];
      }),
    );
    const found = new Set([
      ...[...on_nodes.values()].flatMap(({ value }) => value),
      ...[...also].flatMap((uuid) => state.get('instances', uuid) ?? []),
    ]);
    const instances = [...found].sort((a, b) => (a.uuid < b.uuid ? -1 : 1));
    return { instances, disks: instances.flatMap(disksOf) };
  };
}

/**
 * Whether the node is healthy, is neither proven down nor degraded, has all its guest networks and shares and
 * its guests' devices, and has sent a report since its last recorded reboot.
 */
function isInGoodStanding(view: NodeView, node: Node): boolean {
  return (
    isHealthy(view, node) &&
    evidenceFor(view, node.uuid) === null &&
    node.ailing === undefined &&
    hungShares(view.live.get(node.uuid)).length === 0 &&
    !hasLostNetwork(view.live.get(node.uuid)) &&
    lostDevices(view.live.get(node.uuid)).length === 0 &&
    view.live.get(node.uuid)?.boot === node.boot
  );
}

/**
 * Whether the instance needs nothing. It must not be waiting to move back to a `home` node. It must either be
 * meant to be down, or run with each mirrored disk in sync on two nodes in good standing.
 * @param live The report of the instance's node, or undefined if that node is not in good standing.
 */
function isAtRest(
  instance: Instance,
  disksOf: (instance: Instance) => readonly Disk[],
  live: LiveNode | undefined,
  good: ReadonlySet<string>,
): boolean {
  const { home, admin_state, owner, released } = instance;
  if (home !== undefined) return false;
  if (admin_state !== 'up') return true;
  if (live?.boot !== owner.boot || released?.epoch === owner.epoch) return false;
  // The end times of jobs are not passed. They could only make a report be ignored, so omitting them hides no
  // candidate.
  if (isReportedDown(instance, live, 0, undefined)) return false;
  if (hasFailedStateDisk(instance, live)) return false;
  if (diskHang(instance, live) || primaryStall(instance, live)) return false;
  return disksOf(instance).every(
    ({ mirror }) =>
      mirror === undefined ||
      (mirror.own_failed !== true &&
        currentNodes(mirror).length > 1 &&
        mirror.nodes.every((one) => good.has(one))),
  );
}

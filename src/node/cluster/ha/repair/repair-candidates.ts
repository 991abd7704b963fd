/**
 * The instances that repair is shown: all but those at rest, about which no decider has anything to say (docs/internals/fencing.md,
 * "Repair"). What is found on a node is kept until its instances, their disks, its guests, the node itself or the set of
 * nodes in good standing is another one; so a look at a calm cluster reads no instance.
 *
 * Whoever makes a decider act on, or count, an instance that is at rest by {@link isAtRest} has to change that too.
 */
import type { StateView } from '../../../../config/api.ts';
import { type Kept, keep } from '../../../../config/memoize.ts';
import type { Disk, Instance, Node } from '../../../../config/model.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { type EvidenceView, evidenceFor, isHealthy } from '../evidence.ts';
import type { HaView } from '../ha-types.ts';
import type { HaWorld } from '../world.ts';
import { runsNot } from './attempts.ts';

type NodeView = EvidenceView & Pick<HaView, 'live'>;

/** In key order. @param also uuids of instances that are wanted in any case: those with jobs, or with attempts */
export type RepairCandidates = (
  view: NodeView,
  also: Iterable<string>,
) => Pick<HaWorld, 'instances' | 'disks'>;

/** One for a leader's term. */
export function createRepairCandidates(state: Pick<StateView, 'get' | 'find'>): RepairCandidates {
  let standing: Kept<ReadonlySet<string>> | undefined;
  let on_nodes = new Map<string, Kept<readonly Instance[]>>();
  const disksOf = ({ disks }: Instance) => disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

  return (view, also) => {
    const uuids = view.nodes.filter((node) => isInGoodStanding(view, node)).map(({ uuid }) => uuid);
    standing = keep(standing, uuids, () => new Set(uuids));
    const good = standing.value;
    on_nodes = new Map(
      view.nodes.map((node) => {
        const owned = state.find('instances', `owner ${node.uuid}`);
        const live = good.has(node.uuid) ? view.live.get(node.uuid) : undefined;
        const unsettled = () => owned.filter((one) => !isAtRest(one, disksOf(one), live, good));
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

/** Nothing speaks against it, and it has reported in the boot that is logged. */
function isInGoodStanding(view: NodeView, node: Node): boolean {
  return (
    isHealthy(view, node) &&
    evidenceFor(view, node.uuid) === null &&
    node.ailing === undefined &&
    view.live.get(node.uuid)?.boot === node.boot
  );
}

/**
 * It is not away from its home; and it is not to run, or runs as it should, with every mirrored disk whole on two nodes in good
 * standing.
 * @param live of its owner; undefined: that is not in good standing
 */
function isAtRest(
  instance: Instance,
  disks: readonly Disk[],
  live: LiveNode | undefined,
  good: ReadonlySet<string>,
): boolean {
  const { home, admin_state, owner, released } = instance;
  if (home !== undefined) return false;
  if (admin_state !== 'up') return true;
  if (live?.boot !== owner.boot || released?.epoch === owner.epoch) return false;
  // Without the ends of jobs, which only ever make it doubt a report.
  if (runsNot(instance, live, 0, undefined)) return false;
  return disks.every(
    ({ mirror }) =>
      mirror === undefined ||
      (mirror.own_failed !== true && mirror.in_sync.length > 1 && mirror.nodes.every((one) => good.has(one))),
  );
}

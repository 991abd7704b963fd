/**
 * Plans the evacuation of a node, both for the job and for previews: which instances move, where they go, and
 * what prevents the evacuation. The choice of nodes is left to placement.
 */

import type { StateView } from '../../config/api.ts';
import { hasDevices, whyTied } from '../../config/devices/pools.ts';
import { isLocal } from '../../config/disk-templates.ts';
import { nodesInSync, outlivesItsHost } from '../../config/ha/protected.ts';
import { levelHas } from '../../config/levels.ts';
import type { Instance, Node } from '../../config/model.ts';
import { movesSnapshots, snapshotsOf } from '../../config/snapshots/snapshots.ts';
import type { EvacuationMove, EvacuationPlan } from '../../placement/allocate/evacuation-plan.ts';
import type { Named } from '../../placement/maintenance/maintenance-plan.ts';
import { clusterOf, needNode } from '../opcodes/common/lookup.ts';
import { wrongInput } from '../params.ts';
import type { PlacementQueue } from '../placement-types.ts';
import { OpError } from '../types.ts';
import type { GivenMove } from './given-moves.ts';
import { needUsableNode } from './pick-node.ts';

export const evacuation_modes = ['primary-only', 'secondary-only', 'all'] as const;
export type EvacuationMode = (typeof evacuation_modes)[number];

export const local_actions = ['move', 'stop', 'skip'] as const;
export type LocalAction = (typeof local_actions)[number];

export interface LocalStep {
  readonly instance: Named;
  readonly action: LocalAction;
}

export interface EvacuationAsk {
  /** The name or UUID of the node to evacuate. */
  readonly node: string;
  /** The name or UUID of the target node, or null to let placement choose. */
  readonly to: string | null;
  readonly mode: EvacuationMode;
  /** Fixed targets for some instances, which may not go anywhere else. Placement chooses for the others. */
  readonly moves?: readonly GivenMove[];
  /** What to do with instances that have local disks. If undefined, such instances prevent the evacuation. */
  readonly local_disks?: LocalAction | undefined;
}

export interface NodeEvacuation extends EvacuationPlan {
  readonly node: Pick<Node, 'name' | 'uuid'>;
  /** What happens to each instance with local disks. Only present if `local_disks` was given. */
  readonly local?: readonly LocalStep[];
}

/** @throws OpError if a named node does not exist or is not a valid target. */
export async function planEvacuation(
  state: StateView,
  report: PlacementQueue['report'],
  ask: EvacuationAsk,
): Promise<NodeEvacuation> {
  const { name, uuid, health } = needNode(state, ask.node);
  const is_lost = health === 'lost' || health === 'fenced';
  const to = ask.to === null ? null : targetOf(state, uuid, ask.to);
  const node = { name, uuid };
  const { mode } = ask;
  const { moves, copies, stuck } = await report({
    type: 'evacuation',
    node: uuid,
    to: to?.uuid ?? null,
    mode,
    ...(is_lost && { try_unable: true }),
    ...(ask.moves && {
      targets: new Map(ask.moves.map(([instance, , target]) => [instance, needNode(state, target).uuid])),
    }),
  });
  const fixed = moves.flatMap((move) => {
    const reason = whyItStays(state, move);
    return reason === null ? [] : [{ instance: move.instance, reason }];
  });
  const stays = new Set(fixed.map(({ instance }) => instance.uuid));
  return {
    node,
    moves: moves
      .filter(({ instance }) => !stays.has(instance.uuid))
      // A guest on a lost node cannot be migrated, so it is restarted.
      .map((move) => (is_lost && move.how === 'migrates' ? { ...move, how: 'restarts' } : move)),
    copies: copies.filter(({ instance }) => !stays.has(instance.uuid)),
    ...sortOutLocal(state, [...stuck, ...fixed], ask.local_disks),
  };
}

/** Whether a drain may stop or skip the instance if it cannot leave, because it has hardware of its node. */
export const usesItsNode = (instance: Instance): boolean =>
  isLocal(instance.disk_template) || hasDevices(instance);

function sortOutLocal(
  state: StateView,
  all: EvacuationPlan['stuck'],
  action: LocalAction | undefined,
): Pick<NodeEvacuation, 'stuck' | 'local'> {
  if (action === undefined) return { stuck: all };
  const local: LocalStep[] = [];
  const has_level = levelHas(clusterOf(state).feature_level, 'moving local snapshots');
  const stuck = all.flatMap(({ instance, reason }) => {
    const found = state.get('instances', instance.uuid);
    if (found === undefined || !usesItsNode(found)) return { instance, reason };
    if (action === 'move' && (whyTied(found) || !isLocal(found.disk_template)))
      return { instance, reason: whyTied(found) ?? reason };
    const with_snapshots = action === 'move' && snapshotsOf(state, instance.uuid).length > 0;
    if (with_snapshots && !movesSnapshots(found.disk_template))
      return { instance, reason: `${found.disk_template} disks with snapshots cannot be moved` };
    if (with_snapshots && !has_level)
      return { instance, reason: 'local disks with snapshots cannot be moved below feature level 4' };
    local.push({ instance, action });
    return [];
  });
  return { stuck, local };
}

function targetOf(state: StateView, from: string, ref: string): Node {
  const node = needNode(state, ref);
  const source = needNode(state, from);
  if (node.uuid === from)
    throw wrongInput(`node ${node.name} is the node being evacuated; choose another target`);
  if (node.group !== source.group) {
    throw new OpError(
      'OpPrereqError',
      `node ${node.name} is not in the same group as node ${source.name}; an evacuation stays within the group`,
      'wrong_input',
    );
  }
  return needUsableNode(node);
}

/**
 * Checks what placement does not know: whether the instance's current data is available on the target node.
 * Returns null if it is, and otherwise the reason.
 */
function whyItStays(state: StateView, { instance: { uuid }, to }: EvacuationMove): string | null {
  const instance = state.get('instances', uuid);
  if (instance === undefined) return null;
  const disks = instance.disks.flatMap((disk) => state.get('disks', disk) ?? []);
  if (!outlivesItsHost(instance, disks)) return 'its disks are not on shared storage';
  if (nodesInSync(disks)?.has(to.uuid) === false) return `its replica on node ${to.name} is out of sync`;
  return null;
}

const max_named = 10;

/** Returns the error that prevents the evacuation, or null if it may begin. */
export function evacuationRefusal({ moves, stuck }: EvacuationPlan, allow_restart: boolean): OpError | null {
  if (stuck.length > 0) {
    const list = listed(stuck.map(({ instance, reason }) => `${instance.name} (${reason})`));
    return new OpError('OpExecError', `Unable to evacuate instances ${list}`, 'wrong_state');
  }
  const restarted = moves.filter(({ how }) => how === 'restarts');
  if (restarted.length === 0 || allow_restart) return null;
  return restartRefusal(restarted.map(({ instance }) => instance.name));
}

/** @param names The running instances that cannot be migrated. */
export function restartRefusal(names: readonly string[]): OpError {
  return new OpError(
    'OpPrereqError',
    `these running instances cannot be migrated: ${listed(names)}; to restart them on other nodes, use --allow-restart`,
    'wrong_state',
  );
}

function listed(texts: readonly string[]): string {
  const shown = texts.slice(0, max_named).join(', ');
  return texts.length > max_named ? `${shown} and ${texts.length - max_named} more` : shown;
}

/**
 * Collects the commands on nodes and node groups. Also defines which of their settings prevent lowering the
 * feature level, and which data is dropped when the level is lowered.
 */

import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { ballooning_commands } from './apply-ballooning.ts';
import { bmc_commands } from './apply-bmc.ts';
import { group_commands } from './apply-group.ts';
import { join_commands } from './apply-join.ts';
import { node_commands } from './apply-node.ts';
import { hasShutdownState, shutdown_commands } from './apply-shutdown.ts';
import { setsBallooning } from './balloon-parameters.ts';
import type { Bmc } from './tables.ts';

export const commands = mergeUnique([
  ballooning_commands,
  bmc_commands,
  group_commands,
  join_commands,
  node_commands,
  shutdown_commands,
]);

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  if (level < 6 && [...draft.values('nodes')].some(({ bmc }) => bmc))
    yield [9, 'nodes with a BMC; run skein node bmc remove for each'];
  if (level < 5 && hasShutdownState(draft)) yield [9, 'hosts that are shutting down; start them again first'];
  if (level >= 3) return;
  for (const { ndparams } of [draft.cluster(), ...draft.values('groups'), ...draft.values('nodes')])
    if (setsBallooning(ndparams))
      yield [6, 'the node parameters auto_balloon and balloon_reserve; change them first'];
  for (const { tags } of draft.values('groups'))
    if (tags.some((tag) => /^skein:(cpu|memory|numa):exclusive$/.test(tag)))
      yield [8, 'tags for exclusive resources on node groups; change them first'];
}

export function forgetAbove(draft: Draft, level: number): void {
  for (const { serials, ...node } of [...draft.values('nodes')]) {
    if (level >= 7 || (serials === undefined && node.bmc?.accepted_identity === undefined)) continue;
    const { accepted_identity: _accepted, ...bmc } = node.bmc ?? {};
    draft.put('nodes', node.uuid, { ...node, ...(node.bmc && { bmc: bmc as Bmc }) });
  }
  for (const { machine, ...node } of [...draft.values('nodes')])
    if (level < 6 && machine) draft.put('nodes', node.uuid, node);
  for (const { planned_restart, awaits_instances, ...node } of [...draft.values('nodes')])
    if (level < 5 && (planned_restart || awaits_instances)) draft.put('nodes', node.uuid, node);
  for (const { cpu_support, ballooned, ...node } of [...draft.values('nodes')])
    if (level < 3 && (cpu_support || ballooned)) draft.put('nodes', node.uuid, node);
  for (const { noted, ...node } of [...draft.values('nodes')])
    if (level < 2 && noted) draft.put('nodes', node.uuid, node);
}

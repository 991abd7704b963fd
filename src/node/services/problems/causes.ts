/** The problems of nodes that explain a problem of a guest, as the `causes` of a finding. Pure. */

import { usesNodeSpace } from '../../../config/disk-templates.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { poolOnNode } from '../../../config/storage/pools.ts';
import { min_free_mib } from '../../../ops/host-inspection.ts';
import type { HostProblem } from '../../../ops/host-problems.ts';
import { blocksGuest } from '../../../ops/planning/guest-problems.ts';
import { storageKeys } from '../../../ops/planning/requirements.ts';
import { type Facts, reportOf } from './facts.ts';
import { absenceId, pastFailureId, probeProblemId, storageFaultIds } from './ids.ts';
import { fullPoolId, poolsOf, poolsOfNode } from './pools.ts';

const retry_s = 120;

/**
 * Returns the IDs of the node's problems that could affect the guest: the node is down, lacks something that
 * the guest needs, or has failing storage.
 */
export function causesOn(facts: Facts, node: Node, instance: Instance): readonly string[] {
  const problems = reportOf(facts, node)?.probes?.problems ?? [];
  return [
    absenceId(node),
    ...problems
      .filter((one) => blocksGuest(facts.state, one, instance))
      .map((one) => probeProblemId(node, one)),
    ...(instance.disks.length > 0 ? [...storageFaultIds(node), `disk-missing/${instance.name}`] : []),
  ];
}

/**
 * Returns the node from which the instance last moved. After a restart in place that follows a reboot, that
 * is its own node.
 */
function formerNode({ state }: Facts, { owner_log }: Instance): Node | undefined {
  const change = owner_log.findLast(({ evidence }) => evidence.kind !== 'stopped') ?? owner_log.at(-1);
  const last = owner_log.at(-1);
  // If the start failed on the first node to which the instance failed over, its history of owners
  // (`owner_log`) gets another entry within seconds. The cause is then the original node, not the one where
  // the start failed.
  const is_same_repair = change?.from && last && last.time - change.time < retry_s;
  return state.get('nodes', (is_same_repair ? change : last)?.from?.node ?? '');
}

export function formerCauses(facts: Facts, instance: Instance): readonly string[] {
  const node = formerNode(facts, instance);
  return node === undefined ? [] : causesOn(facts, node, instance);
}

export function failoverCauses(facts: Facts, instance: Instance): readonly string[] {
  const node = formerNode(facts, instance);
  if (node === undefined) return [];
  // If the guest moved because its host was dead (timed out, powered off or confirmed off), the problems that
  // the host has found since are not the cause.
  const kind = instance.owner_log.at(-1)?.evidence.kind;
  const was_dead = kind === 'horizon' || kind === 'power' || kind === 'word';
  return [...(was_dead ? [absenceId(node)] : causesOn(facts, node, instance)), pastFailureId(node.name)];
}

/** Returns the IDs of the "nearly full" problems of the pools that may hold the guest's disks. */
export function fullPoolCauses(facts: Facts, { owner, disk_template, disks }: Instance): readonly string[] {
  const used = disks
    .flatMap((uuid) => facts.state.get('disks', uuid) ?? [])
    .map((disk) => poolOnNode(facts.state, disk, owner.node));
  const isUsed = (name?: string): boolean =>
    name
      ? used.some((pool) => pool?.name === name)
      : used.length === 0 || used.some((pool) => pool?.origin !== 'named');
  const node = usesNodeSpace(disk_template) ? facts.state.get('nodes', owner.node) : null;
  return (
    poolsOf(facts)
      .filter((pool) => pool.node === node && isUsed(pool.name))
      // A node has one problem for all of its thin pools.
      .map(({ name, ...pool }) => fullPoolId(name && pool.kind !== 'thin-pool' ? { ...pool, name } : pool))
  );
}

/** Returns the IDs of the problems of the node's own pools that have no space left. */
export function fullPoolsOn(facts: Facts, node: Node): readonly string[] {
  const full = poolsOfNode(facts, node).filter(({ free_mib }) => free_mib < min_free_mib);
  return [...full.map(fullPoolId), ...(reportOf(facts, node) ? [`storage-full/${node.name}`] : [])];
}

/**
 * Returns the IDs of the problems that could explain an out-of-sync replica: its node is down, its storage
 * has failed, or the primary node cannot reach it.
 */
export function replicaCauses(facts: Facts, behind: Node, instance: Instance): readonly string[] {
  const idsOn = (node: Node | undefined, matches: (problem: HostProblem) => boolean): readonly string[] =>
    node
      ? (reportOf(facts, node)?.probes?.problems ?? [])
          .filter(matches)
          .map((one) => probeProblemId(node, one))
      : [];
  const owner = facts.state.get('nodes', instance.owner.node);
  return [
    absenceId(behind),
    ...storageFaultIds(behind),
    ...fullPoolsOn(facts, behind),
    ...idsOn(behind, ({ unmet }) => storageKeys(facts.state, instance).includes(unmet?.key ?? '')),
    ...idsOn(owner, ({ id, peer }) => peer === behind.uuid && /^(mirror|drbd-range)-port\//.test(id)),
    'path-failing/secondary-network',
  ];
}

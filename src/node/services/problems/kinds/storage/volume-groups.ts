/** Instances and volume groups that do not meet the conditions of exclusive storage. */

import type { StateView } from '../../../../../config/api.ts';
import { volumeGroupOf } from '../../../../../config/cluster/storage-dirs.ts';
import { templateOf, usesNodeSpace } from '../../../../../config/disk-templates.ts';
import type { Instance } from '../../../../../config/model.ts';
import { fillNdParams } from '../../../../../config/params.ts';
import { clusterOf, groupOfNode } from '../../../../../ops/opcodes/common/lookup.ts';
import type { StorageReport } from '../../../../../ops/verbs/host-verbs.ts';
import { awaitsReports, clusterSubject, type Facts, instanceSubject } from '../../facts.ts';
import { inspected } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, saying, type VerifyLine } from '../../problem.ts';

type Finding = Found<'exclusive-storage-violated'>;
type Sizes = NonNullable<StorageReport['physical_mib']>;

/** Ganeti's rule: each size may be 1 % off. */
const differ = ({ least, most }: Sizes): boolean => least * 1.01 < most * 0.99;

function isExclusive(state: StateView, uuid: string): boolean {
  const node = state.get('nodes', uuid);
  const group = groupOfNode(state, uuid);
  return !!node && !!group && fillNdParams(clusterOf(state), group, node)['exclusive_storage'] === true;
}

/** Says why placement cannot count the physical volumes of an instance on a node with exclusive storage. */
function withoutSpindles(
  state: StateView,
  { disk_template, disks }: Instance,
  node: string,
): readonly VerifyLine[] {
  if (!usesNodeSpace(disk_template)) return [];
  if (templateOf(disk_template).own_params?.['spindles'] === undefined)
    return [
      {
        what: `has disk template ${disk_template}, which the exclusive storage of node ${node} does not support`,
      },
    ];
  return disks.flatMap((disk, index) => {
    if (state.get('disks', disk)?.params?.['spindles'] !== undefined) return [];
    const what = `disk/${index} has no spindle count, which the exclusive storage of node ${node} requires`;
    return { code: 'EINSTANCEMISSINGCFGPARAMETER', what };
  });
}

function* unsuitableInstances({ state }: Facts): Iterable<Finding> {
  for (const { uuid, name } of state.list('nodes')) {
    if (!isExclusive(state, uuid) || volumeGroupOf(state, uuid) === undefined) continue;
    for (const instance of state.find('instances', `owner ${uuid}`)) {
      const lines = withoutSpindles(state, instance, name);
      if (lines.length === 0) continue;
      yield {
        kind: 'exclusive-storage-violated',
        subject: instanceSubject(instance),
        text: `The disks of instance ${instance.name} do not suit the exclusive storage of its node.`,
        ...saying(...lines),
        next: 'Move the instance to another node group, or re-create its disks with spindles.',
      };
    }
  }
}

/**
 * Reports groups whose physical volumes differ in size. An exclusive disk must need the same number of
 * physical volumes on every node of its group.
 */
function* unequalSizes(facts: Facts): Iterable<Finding> {
  const { state } = facts;
  const sizes = inspected(facts, 'storage').flatMap(({ node: { uuid }, found }) => {
    const physical = found.storage?.[volumeGroupOf(state, uuid) ?? '']?.physical_mib;
    return physical && isExclusive(state, uuid) ? { ...physical, group: groupOfNode(state, uuid)!.name } : [];
  });
  for (const [group, members] of Map.groupBy(sizes, (each) => each.group)) {
    const least = Math.min(...members.map((each) => each.least));
    const most = Math.max(...members.map((each) => each.most));
    if (!differ({ least, most })) continue;
    yield {
      id: `exclusive-storage-violated/_group/${group}`,
      kind: 'exclusive-storage-violated',
      subject: clusterSubject(facts),
      text: `The physical volumes of node group ${group} differ in size.`,
      ...saying({
        code: 'EGROUPDIFFERENTPVSIZE',
        object: ['group', group],
        what: `storage is exclusive, but the sizes of its physical volumes range from ${least} to ${most} MiB`,
      }),
      next: 'Compare them.',
      command: 'skein node list-storage -t lvm-pv',
    };
  }
}

export const entry = defineProblems({
  kinds: {
    'exclusive-storage-violated': {
      meaning:
        'With exclusive storage, a disk has no spindle count or an unsupported template, or the physical volumes of a group differ in size.',
      remedy: 'Use equal volumes, and disks with spindles.',
      severity: 'warning',
      alert_after_s: inspection_delay_s,
      code: 'EINSTANCEUNSUITABLENODE',
      verify_as: 'ERROR',
    },
  },
  find: (facts) => [...unsuitableInstances(facts), ...unequalSizes(facts)],
  isUndecided: awaitsReports,
});

/** What `cluster verify` reports about volume groups, thin pools and exclusive storage. Pure. */

import type { StateView } from '../../../config/api.ts';
import { volumeGroupOf } from '../../../config/cluster/storage-dirs.ts';
import { templateOf, usesNodeSpace } from '../../../config/disk-templates.ts';
import { fillNdParams } from '../../../config/params.ts';
import type { NodeVerifyReport, StorageReport } from '../../verbs/host-verbs.ts';
import { clusterOf, groupOfNode } from '../common/lookup.ts';
import type { Finding } from './finding.ts';

interface Answer {
  readonly uuid: string;
  readonly name: string;
  readonly report: NodeVerifyReport;
}

type Sizes = NonNullable<StorageReport['physical_mib']>;

/** Ganeti's rule: each size may be 1 % off. */
const differ = ({ least, most }: Sizes): boolean => least * 1.01 < most * 0.99;

function isExclusive(state: StateView, uuid: string): boolean {
  const node = state.get('nodes', uuid);
  const group = groupOfNode(state, uuid);
  return !!node && !!group && fillNdParams(clusterOf(state), group, node)['exclusive_storage'] === true;
}

/**
 * Reports instances whose physical volumes placement cannot count on a node with exclusive storage, because
 * they have no spindle count.
 */
function withoutSpindles(state: StateView, { uuid, name: node }: Answer): readonly Finding[] {
  return state.find('instances', `owner ${uuid}`).flatMap(({ name, disk_template, disks }): Finding[] => {
    if (!usesNodeSpace(disk_template)) return [];
    if (templateOf(disk_template).own_params?.['spindles'] === undefined) {
      const text = `has disk template ${disk_template}, which the exclusive storage of node ${node} does not support`;
      return [['ERROR', 'EINSTANCEUNSUITABLENODE', 'instance', name, text]];
    }
    return disks.flatMap((disk, index): Finding[] => {
      if (state.get('disks', disk)?.params?.['spindles'] !== undefined) return [];
      const text = `disk/${index} has no spindle count, which the exclusive storage of node ${node} requires`;
      return [['ERROR', 'EINSTANCEMISSINGCFGPARAMETER', 'instance', name, text]];
    });
  });
}

/**
 * Reports groups whose physical volumes differ in size. An exclusive disk must need the same number of
 * physical volumes on every node of its group.
 */
function unequalSizes(
  state: StateView,
  nodes: readonly (Sizes & { readonly uuid: string })[],
): readonly Finding[] {
  return [...Map.groupBy(nodes, ({ uuid }) => groupOfNode(state, uuid)?.name ?? '')].flatMap(
    ([group, members]): Finding[] => {
      const least = Math.min(...members.map((each) => each.least));
      const most = Math.max(...members.map((each) => each.most));
      if (!differ({ least, most })) return [];
      const text = `storage is exclusive, but the sizes of its physical volumes range from ${least} to ${most} MiB; compare them: skein node list-storage -t lvm-pv`;
      return [['ERROR', 'EGROUPDIFFERENTPVSIZE', 'group', group, text]];
    },
  );
}

export function verifyVolumeGroups(state: StateView, answers: readonly Answer[]): readonly Finding[] {
  const found: Finding[] = [];
  const exclusive: (Sizes & { readonly uuid: string })[] = [];
  for (const answer of answers) {
    const { uuid, name, report } = answer;
    const group = volumeGroupOf(state, uuid);
    if (group === undefined) continue;
    const { problem, findings = [], physical_mib } = report.storage?.[group] ?? {};
    if (problem !== undefined)
      found.push(['ERROR', 'ENODELVM', 'node', name, `volume group ${group} ${problem.text}`]);
    for (const { severity, text } of findings)
      found.push([severity === 'error' ? 'ERROR' : 'WARNING', 'ENODELVM', 'node', name, text]);
    if (!isExclusive(state, uuid)) continue;
    found.push(...withoutSpindles(state, answer));
    if (physical_mib !== undefined) exclusive.push({ uuid, ...physical_mib });
  }
  return [...found, ...unequalSizes(state, exclusive)];
}

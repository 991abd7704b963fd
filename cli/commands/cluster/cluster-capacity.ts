/** `skein cluster capacity`: shows how many more instances fit, and the effect of node failures. */

import type { ClusterReport, SizeCount } from '../../../src/placement/capacity/cluster-report.ts';
import { counted } from '../../../src/text/quantities.ts';
import { formatSize } from '../../options/sizes.ts';
import type { Session } from '../../runtime/session.ts';

export interface CapacityOptions {
  readonly diskTemplate?: string;
  readonly pool?: string;
  readonly lost?: string;
}

export async function capacity(session: Session, options: CapacityOptions): Promise<void> {
  const report = await session.call('cluster.capacity', {
    ...(options.diskTemplate === undefined ? {} : { disk_template: options.diskTemplate }),
    ...(options.pool === undefined ? {} : { pool: options.pool }),
    ...(options.lost === undefined ? {} : { lost: options.lost }),
  });
  if (session.globals.json) session.printJson(report);
  else for (const line of capacityLines(report, report.losses.length === 1)) session.print(line);
}

/**
 * Formats the capacity report: the free capacity of each node group, and the effect of node failures.
 * @param all also report failures after which every instance can be restarted
 */
export function capacityLines(report: ClusterReport, all: boolean): readonly string[] {
  const groups = report.groups.flatMap((group) => {
    const head = `Group ${group.name} (${group.alloc_policy}): ${group.usable} of ${counted(group.nodes, 'node')} can take instances`;
    if (group.stopped !== null && group.standard.count === 0 && group.tiered.length === 0) {
      return [head, `  no free capacity: ${group.stopped}`];
    }
    return [
      head,
      `  free capacity: ${countText(group.standard)} (the standard size)`,
      ...group.tiered.map((tier) => `  or ${countText(tier)}`),
    ];
  });
  const losses = report.losses.flatMap(({ name, nodes, instances, homeless, quorum_lost }) => {
    const [fails, its] = nodes.length === 1 ? ['fails', 'its'] : ['fail', 'their'];
    const quorum = quorum_lost ? [`If ${name} ${fails}, the cluster loses its quorum: ${quorum_lost}.`] : [];
    if (homeless.length === 0) {
      if (quorum_lost) return quorum;
      return all
        ? [`If ${name} ${fails}, ${its} ${counted(instances, 'instance')} can be restarted elsewhere.`]
        : [];
    }
    return [
      ...quorum,
      `If ${name} ${fails}, ${homeless.length} of ${its} ${counted(instances, 'instance')} cannot be restarted elsewhere:`,
      ...homeless.map(({ text }) => `  ${text}`),
    ];
  });
  const borne = report.borne.map(
    (what) => `${capital(what)} can fail: all instances can be restarted elsewhere.`,
  );
  return [...groups, ...losses, ...borne];
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

function countText({ size, count }: SizeCount): string {
  return `${counted(count, 'instance')} with ${formatSize(size.memory_mib, 'h')} memory, ${formatSize(size.disk_mib, 'h')} disk, ${counted(size.vcpus, 'CPU')}`;
}

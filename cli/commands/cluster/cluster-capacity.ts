/** `skein cluster capacity`: what still fits, and what the loss of a node would do. */
import type { ClusterReport, SizeCount } from '../../../src/placement/capacity/cluster-report.ts';
import { formatSize } from '../../options/sizes.ts';
import type { Session } from '../../runtime/session.ts';

export interface CapacityOptions {
  readonly diskTemplate?: string;
  readonly lost?: string;
}

export async function capacity(session: Session, options: CapacityOptions): Promise<void> {
  const report = await session.call('cluster.capacity', {
    ...(options.diskTemplate === undefined ? {} : { disk_template: options.diskTemplate }),
    ...(options.lost === undefined ? {} : { lost: options.lost }),
  });
  if (session.globals.json) session.printJson(report);
  else for (const line of capacityLines(report, report.losses.length === 1)) session.print(line);
}

/** @param all also of losses that would leave nobody without a place */
export function capacityLines(report: ClusterReport, all: boolean): readonly string[] {
  const groups = report.groups.flatMap((group) => {
    const head = `Group ${group.name} (${group.alloc_policy}): ${group.usable} of ${group.nodes} nodes take instances`;
    if (group.stopped !== null && group.standard.count === 0 && group.tiered.length === 0) {
      return [head, `  nothing more fits: ${group.stopped}`];
    }
    return [
      head,
      `  ${countText(group.standard)} (the standard size)`,
      ...group.tiered.map((tier) => `  or ${countText(tier)}`),
    ];
  });
  const losses = report.losses.flatMap(({ name, nodes, instances, homeless }) => {
    const [are, of] = nodes.length === 1 ? ['is', 'its'] : ['are', 'their'];
    if (homeless.length === 0) {
      return all ? [`If ${name} ${are} lost, each of ${of} ${instances} instances finds a place.`] : [];
    }
    return [
      `If ${name} ${are} lost, ${homeless.length} of ${of} ${instances} instances find no place:`,
      ...homeless.map(({ text }) => `  ${text}`),
    ];
  });
  const borne = report.borne.map((what) => `${capital(what)} may be lost: each instance would find a place.`);
  return [...groups, ...losses, ...borne];
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

function countText({ size, count }: SizeCount): string {
  const cpus = `${size.vcpus} ${size.vcpus === 1 ? 'CPU' : 'CPUs'}`;
  return `${count} of ${formatSize(size.memory_mib, 'h')} memory, ${formatSize(size.disk_mib, 'h')} disk, ${cpus}`;
}

/**
 * Refuses changes that would leave an instance with exclusive resources (dedicated CPUs or memory, requested
 * by tags) that it cannot have. Older releases allowed such combinations and hosts still start them, so a
 * problem that an instance has already does not block other changes.
 */
import { parseCpuMask } from '../../../config/hypervisors/cpu-mask.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Instance, NodeGroup } from '../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../config/params.ts';
import { isTooLarge, usesHugePages } from '../../../placement/rules/numa-fit.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { type Exclusive, exclusiveByTags, exclusiveOn } from '../../planning/exclusive.ts';
import { clusterOf } from './lookup.ts';

type Context = Pick<RunContext, 'state' | 'ports'>;
type Configured = Pick<Instance, 'name' | 'hypervisor' | 'os' | 'hvparams' | 'beparams' | 'tags'>;

/**
 * The cluster feature level from which a node group may have tags for exclusive resources. Nodes with an
 * older release ignore them.
 */
const group_tags_level = 3;

/** The text of each problem, by its kind. */
function problemsOf(ctx: Context, instance: Configured, node: string, asked: Exclusive): Map<string, string> {
  if (Object.keys(asked).length === 0) return new Map();
  const cluster = clusterOf(ctx.state);
  const { minmem, maxmem, vcpus } = fillBeParams(cluster, instance);
  const { cpu_mask, mem_path } = fillHvParams(cluster, instance);
  const found = new Map<string, string>();
  if (!hypervisorHas(instance.hypervisor, 'exclusive'))
    found.set('hypervisor', `hypervisor ${instance.hypervisor} does not support exclusive CPUs or memory`);
  if (asked.exclusive_memory && minmem < maxmem)
    found.set(
      'balloon',
      `exclusive memory cannot be ballooned, but minmem (${minmem} MiB) is less than maxmem (${maxmem} MiB); set both with -B memory=${maxmem}`,
    );
  if (asked.exclusive === undefined) return found;
  if (parseCpuMask(String(cpu_mask || 'all'))?.some((entry) => entry !== 'all'))
    found.set(
      'mask',
      `exclusive CPUs cannot be combined with cpu_mask=${cpu_mask}; reset it with -H cpu_mask=all`,
    );

  const report = ctx.ports.live(node);
  if (report === undefined) return found;
  const node_name = ctx.state.get('nodes', node)?.name;
  const is_bound = asked.exclusive_memory === true || usesHugePages(String(mem_path ?? ''), report.hugetlbfs);
  const size = `${counted(vcpus, 'virtual CPU')}${is_bound ? ` and ${maxmem} MiB of memory` : ''}`;
  if (vcpus > report.cpus)
    found.set(
      'size',
      `it needs ${counted(vcpus, 'exclusive CPU')}, but ${node_name} has only ${report.cpus}`,
    );
  else if (
    asked.exclusive === 'cpu' &&
    report.numa &&
    isTooLarge({ vcpus, memory_mib: maxmem }, is_bound, report.numa)
  )
    found.set(
      'size',
      `it needs ${size}, more than any NUMA node of ${node_name} has; make it smaller, or use the tag skein:numa:exclusive to span NUMA nodes`,
    );
  return found;
}

function refuseNew(name: string, now: Map<string, string>, before = new Map<string, string>()): void {
  for (const [kind, text] of now) if (!before.has(kind)) throw wrongInput(`instance ${name}: ${text}`);
}

/**
 * @param before The instance before the change, or undefined for a new instance.
 * @throws OpError `wrong_input`
 */
export function checkExclusive(ctx: Context, node: string, instance: Configured, before?: Configured): void {
  // Only tags count. A PCI device is no reason to refuse a `minmem`, which then has no effect.
  const problems = (one: Configured) =>
    problemsOf(ctx, one, node, exclusiveOn(ctx.state, { tags: one.tags }, node));
  refuseNew(instance.name, problems(instance), before && problems(before));
}

/** Checks the instances of a group that gets more tags. @throws OpError `wrong_input` */
export function checkExclusiveGroup(
  ctx: Context,
  group: Pick<NodeGroup, 'uuid' | 'tags'>,
  added: readonly string[],
): void {
  if (Object.keys(exclusiveByTags(added)).length === 0) return;
  const level = clusterOf(ctx.state).feature_level;
  if (level < group_tags_level)
    throw wrongInput(
      `exclusive resources for a node group need feature level ${group_tags_level}, but the cluster is at level ${level}; run skein cluster upgrade`,
    );
  for (const node of ctx.state.list('nodes').filter((each) => each.group === group.uuid)) {
    for (const instance of ctx.state.find('instances', `owner ${node.uuid}`)) {
      const problems = (more: readonly string[]) =>
        problemsOf(ctx, instance, node.uuid, exclusiveByTags([...instance.tags, ...group.tags, ...more]));
      refuseNew(instance.name, problems(added), problems([]));
    }
  }
}

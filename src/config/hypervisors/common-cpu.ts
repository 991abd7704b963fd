/**
 * Implements `cpu_type=common`, which selects the best CPU model that all nodes of a group can run. Each node
 * records the models that it supports in the configuration. The choice therefore needs no requests to nodes,
 * and also covers nodes that are down. The functions have no side effects.
 */
import type { CpuSupport, Node, Params } from '../model.ts';

/** The fallback CPU model. QEMU starts with it on any host, if necessary without some of its flags. */
const last_resort = 'qemu64';

/** Whether `cpu_type` is `common`. Options may follow, as in `common,+vmx`. */
export const wantsCommonCpu = (hvparams: Params): boolean =>
  /^common(,|$)/.test(String(hvparams['cpu_type']));

/** Whether the guest gets the host's own CPU model. Under KVM, an empty `cpu_type` means `host`. */
export const wantsHostCpu = ({ cpu_type }: Params): boolean => /^((host|max)(,|$)|$)/.test(String(cpu_type));

/**
 * Whether two hosts have the same accelerator and CPU vendor. A guest can only migrate between such hosts,
 * whatever its CPU model is.
 */
export const isSameKind = (a: CpuSupport, b: CpuSupport): boolean =>
  a.accel === b.accel && a.vendor === b.vendor;

function inAll([first = [], ...others]: readonly (readonly string[])[]): readonly string[] {
  return first.filter((item) => others.every((list) => list.includes(item)));
}

/**
 * Returns the value for QEMU's `-cpu` that works on all these hosts, regardless of their order. The hosts
 * must have the same accelerator and CPU vendor.
 */
export function commonCpu(hosts: readonly CpuSupport[]): string {
  const shared = inAll(hosts.map(({ models }) => models));
  // Different versions of QEMU may rank two models differently, so the ranks of all hosts are added up.
  const rankings = hosts.map(({ models }) => models.filter((model) => shared.includes(model)));
  const [best] = shared
    .map((model) => ({ model, rank: rankings.reduce((sum, ranking) => sum + ranking.indexOf(model), 0) }))
    .sort((a, b) => a.rank - b.rank || (a.model < b.model ? -1 : 1));
  const flags = inAll(hosts.map(({ flags }) => flags)).toSorted();
  return [best?.model ?? last_resort, ...flags.map((flag) => `+${flag}`)].join(',');
}

const kinds = new WeakMap<CpuSupport, string>();

/** A text that is equal for hosts with identical CPUs. */
export function cpuKind(support: CpuSupport): string {
  if (!kinds.has(support)) kinds.set(support, `${support.accel} ${support.vendor} ${commonCpu([support])}`);
  return kinds.get(support)!;
}

type Host = Pick<Node, 'name' | 'vm_capable' | 'cpu_support'>;

/** A set of nodes with the same accelerator and CPU vendor, and the CPU model that their guests get. */
export interface CpuPool {
  readonly cpu_type: string;
  readonly nodes: readonly string[];
  /** The nodes that prevent the pool from using a better CPU model. Empty if all nodes support the same. */
  readonly limited_by: readonly string[];
}

function poolOf(members: readonly { readonly name: string; readonly support: CpuSupport }[]): CpuPool {
  const cpu_type = commonCpu(members.map(({ support }) => support));
  const names = (list: typeof members) => list.map(({ name }) => name).sort();
  const weakest = members.filter(({ support }) => commonCpu([support]) === cpu_type);
  // If no node is the weakest, each lacks something that another one has.
  const limiting = weakest.length === 0 ? members : weakest;
  return {
    cpu_type,
    nodes: names(members),
    limited_by: weakest.length === members.length ? [] : names(limiting),
  };
}

/**
 * Divides the nodes of a group into pools by the accelerator and the CPU vendor that new guests get on them.
 * The largest pool comes first. Nodes that cannot run guests or have not recorded their CPU are left out.
 */
export function cpuPools(nodes: readonly Host[]): readonly CpuPool[] {
  const members = nodes.flatMap(({ name, vm_capable, cpu_support: [support] = [] }) =>
    vm_capable && support ? [{ name, support }] : [],
  );
  const pools = Map.groupBy(members, ({ support }) => `${support.accel} ${support.vendor}`);
  return [...pools.values()].map(poolOf).sort((a, b) => b.nodes.length - a.nodes.length);
}

/**
 * `cpu_type=common`: the best CPU model that all nodes of a group can run. Each node records what it supports
 * in the configuration, so the choice asks nobody and also counts nodes that are down. Pure.
 */
import type { CpuSupport, Node, Params } from '../model.ts';

/** QEMU starts with this model on any host, if need be without some of its flags. */
const last_resort = 'qemu64';

/** Options may follow, as in `common,+vmx`. */
export const wantsCommonCpu = (hvparams: Params): boolean =>
  /^common(,|$)/.test(String(hvparams['cpu_type']));

/** Under KVM, an empty `cpu_type` means `host`. */
export const wantsHostCpu = ({ cpu_type }: Params): boolean => /^((host|max)(,|$)|$)/.test(String(cpu_type));

/** A guest can migrate only between hosts of one kind, whatever its model is. */
export const isSameKind = (a: CpuSupport, b: CpuSupport): boolean =>
  a.accel === b.accel && a.vendor === b.vendor;

function inAll([first = [], ...others]: readonly (readonly string[])[]): readonly string[] {
  return first.filter((item) => others.every((list) => list.includes(item)));
}

/** The value for QEMU's `-cpu`. It does not depend on the order of the hosts, which must be of one kind. */
export function commonCpu(hosts: readonly CpuSupport[]): string {
  const shared = inAll(hosts.map(({ models }) => models));
  // Versions of QEMU may rank two models differently.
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

/** Nodes of one kind, and the CPU that their guests get. */
export interface CpuPool {
  readonly cpu_type: string;
  readonly nodes: readonly string[];
  /** The nodes that keep the others from a better CPU. Empty if all are alike. */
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
 * The nodes of a group by the accelerator and the vendor that new guests get there, the largest pool first.
 * Nodes that take no guests or have recorded nothing are left out.
 */
export function cpuPools(nodes: readonly Host[]): readonly CpuPool[] {
  const members = nodes.flatMap(({ name, vm_capable, cpu_support: [support] = [] }) =>
    vm_capable && support ? [{ name, support }] : [],
  );
  const pools = Map.groupBy(members, ({ support }) => `${support.accel} ${support.vendor}`);
  return [...pools.values()].map(poolOf).sort((a, b) => b.nodes.length - a.nodes.length);
}

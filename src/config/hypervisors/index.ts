/**
 * The table of hypervisors. Other code looks up a hypervisor's features here instead of comparing its name.
 */
import type { Params } from '../model.ts';
import { fake } from './fake.ts';
import { kvm } from './kvm.ts';
import type { HypervisorFeature, HypervisorTraits } from './traits.ts';
import { xen_hvm, xen_pvm } from './xen.ts';

export const hypervisors = { kvm, fake, 'xen-pvm': xen_pvm, 'xen-hvm': xen_hvm } as const satisfies Record<
  string,
  HypervisorTraits
>;

export type HypervisorName = keyof typeof hypervisors;

/** The names of all hypervisors that this release supports. Each cluster enables some of them. */
export const hypervisor_names: readonly string[] = Object.keys(hypervisors);

/** Undefined for a hypervisor that this release does not support. */
export function hypervisorTraits(name: string): HypervisorTraits | undefined {
  return Object.hasOwn(hypervisors, name) ? hypervisors[name as HypervisorName] : undefined;
}

export function hypervisorHas(name: string, feature: HypervisorFeature): boolean {
  return hypervisorTraits(name)?.features.includes(feature) === true;
}

/**
 * Removes the optional parameters (`is_dispensable`) that a cluster at this feature level does not support.
 */
export function withoutDispensable(hypervisor: string, hvparams: Params, feature_level: number): Params {
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  const stays = ([name]: readonly [string, unknown]): boolean =>
    !table[name]?.is_dispensable || (table[name].level ?? 1) <= feature_level;
  const entries = Object.entries(hvparams);
  return entries.every(stays) ? hvparams : Object.fromEntries(entries.filter(stays));
}

/** The hypervisors that have a feature, for an error that suggests them. */
export function hypervisorsWith(feature: HypervisorFeature): string {
  return hypervisor_names.filter((name) => hypervisorHas(name, feature)).join(' or ');
}

function defaultsOf({ params }: HypervisorTraits): Params {
  const defaults = Object.entries(params).map(([name, parameter]) => [name, parameter.default] as const);
  return Object.fromEntries(defaults.filter(([, value]) => value !== null));
}

/** The default parameters of each hypervisor, which apply when no level of inheritance sets a value. */
export const default_hvparams: { readonly [hypervisor: string]: Params } = Object.fromEntries(
  Object.entries(hypervisors).map(([name, traits]) => [name, defaultsOf(traits)]),
);

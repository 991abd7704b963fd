/**
 * Classifies hypervisor parameters by how much access to the host they give (`HostAccess`). This decides
 * which values are accepted from less trusted sources: instances that are replicated from another cluster,
 * backups, and the users of projects (tenants). The functions have no side effects.
 */
import { hypervisors, hypervisorTraits } from './index.ts';
import type { Concern, HostAccess, HypervisorParameter, Value } from './parameter.ts';

export function parametersConcerning(hypervisor: string, concern: Concern): readonly string[] {
  const rows = Object.entries(hypervisorTraits(hypervisor)?.params ?? {});
  return rows.filter(([, { concerns }]) => concerns === concern).map(([name]) => name);
}

/**
 * Whether a value is safe, which means that it gives the guest no file, device or privilege of the host. By
 * default, free text in a parameter that concerns the host is unsafe, because it could name any of these.
 */
export function isSafeValue({ concerns, choices, isSafe }: HypervisorParameter, value: Value): boolean {
  const is_free_text = typeof value === 'string' && value !== '' && choices === undefined;
  return isSafe?.(value) ?? (concerns === 'guest' || !is_free_text);
}

/**
 * The values that project members may set, by parameter name. A member's job is checked before its hypervisor
 * is known, so an entry applies to the parameters of that name in all hypervisors.
 */
export const member_values: ReadonlyMap<string, NonNullable<HostAccess['members']>> = new Map(
  Object.values(hypervisors)
    .flatMap(({ params }) => Object.entries(params))
    .flatMap(([name, { members }]) => (members ? [[name, members] as const] : [])),
);

/**
 * What follows from the `HostAccess` of the parameters, for standbys, rehearsals, backups and the members of
 * projects. Pure.
 */
import { hypervisors, hypervisorTraits } from './index.ts';
import type { Concern, HostAccess, HypervisorParameter, Value } from './parameter.ts';

export function parametersConcerning(hypervisor: string, concern: Concern): readonly string[] {
  const rows = Object.entries(hypervisorTraits(hypervisor)?.params ?? {});
  return rows.filter(([, { concerns }]) => concerns === concern).map(([name]) => name);
}

/**
 * Whether a value gives its guest no file, device or privilege of the host. Free text for the host could name
 * any of them.
 */
export function isSafeValue({ concerns, choices, isSafe }: HypervisorParameter, value: Value): boolean {
  const is_free_text = typeof value === 'string' && value !== '' && choices === undefined;
  return isSafe?.(value) ?? (concerns === 'guest' || !is_free_text);
}

/**
 * A member's job is checked before its hypervisor is known, so a row speaks for all parameters of its name.
 */
export const member_values: ReadonlyMap<string, NonNullable<HostAccess['members']>> = new Map(
  Object.values(hypervisors)
    .flatMap(({ params }) => Object.entries(params))
    .flatMap(([name, { members }]) => (members ? [[name, members] as const] : [])),
);

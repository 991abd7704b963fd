/**
 * Pure functions that describe how a standby (the stopped copy of an instance in a second cluster, or site)
 * differs from its original, and which of these warnings mean that the guest may not work.
 */

import { hypervisorTraits } from '../../../../config/hypervisors/index.ts';
import { newer_note } from '../../../../config/hypervisors/newer-parameters.ts';
import type { Params } from '../../../../config/model.ts';

/**
 * The prefixes of harmless warnings. Warnings are stored, and other releases send them, so these texts must
 * not change.
 */
export const notes = {
  other_pool: 'its disks are in another storage pool, because this site has no suitable pool',
  tags: 'tags for placement and repair are not replicated',
  host: 'it has the values of its own site for these host settings',
  renamed: 'it keeps its own name, although the primary site calls it',
  newer: newer_note,
  unchecked: 'its start was not checked',
} as const;

/**
 * Whether a warning blocks a planned move of the instance to the standby's site. Every warning does, unless
 * it is known to be harmless.
 */
export const isDifference = (warning: string): boolean =>
  !Object.values(notes).some((note) => warning.startsWith(note));

const not_replicated = 'concerns the host and is not replicated';

export const isAboutHostParam = (warning: string): boolean =>
  warning.includes(not_replicated) || warning.startsWith(notes.host);

interface Layers {
  readonly own: Params;
  /** The parameters including the inherited ones. */
  readonly filled: Params;
}

/**
 * Returns warnings about the original's hypervisor parameters that concern the host, and so were not
 * replicated to the standby.
 */
export function hostParamWarnings(hypervisor: string, original: Layers, standby: Layers): readonly string[] {
  const lacking: string[] = [];
  const others: string[] = [];
  for (const [name, row] of Object.entries(hypervisorTraits(hypervisor)?.params ?? {})) {
    const [sent = null, here = null] = [original.filled[name], standby.filled[name]];
    if (row.concerns === 'guest' || sent === null || sent === here) continue;
    const is_needed = row.concerns !== 'host' && Boolean(sent);
    // No warning is needed if the administrator has set this parameter on the standby.
    if (is_needed && standby.own[name]) continue;
    const is_chosen = name in original.own;
    if (is_needed && (!here || is_chosen)) lacking.push(name);
    else if (is_chosen || sent !== row.default) others.push(name);
  }
  return [
    ...lacking.map(
      (name) =>
        `${name} ${not_replicated}; if the guest needs it, set it on the standby with skein instance modify -H`,
    ),
    ...(others.length > 0 ? [`${notes.host}: ${others.join(', ')}`] : []),
  ];
}

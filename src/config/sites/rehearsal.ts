/**
 * Enforces the isolation of rehearsals, which test disaster recovery by booting copies of the instances that
 * another cluster (a site) replicates to this one. A copy has its original's MAC addresses, so its NICs must
 * stay in the rehearsal's private networks.
 */

import type { Instance, Network } from '../model.ts';
import { changed, type Transition } from '../projects/changes.ts';
import { sameData } from '../store/canonical.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';

export const rehearsalTag = (site: string): string => `skein:rehearsal:${site}`;

/**
 * Whether the network belongs to a rehearsal.
 * @param site If given, only the rehearsals of this site count.
 */
export function isRehearsalNetwork({ vni, tags }: Network, site?: string): boolean {
  return (
    vni !== undefined &&
    tags.some((tag) => (site ? tag === rehearsalTag(site) : tag.startsWith(rehearsalTag(''))))
  );
}

function checkCopy(draft: Draft, { name, nics, rehearsal }: Instance): void {
  if (rehearsal === undefined) return;
  const { site } = rehearsal;
  if (draft.get('sites', site) === undefined)
    refuse(
      'in-use',
      `instance ${name} belongs to a rehearsal; end it first: skein site rehearse --clean-up ${site}`,
    );
  if (nics.some(({ network }) => network === null || !isRehearsalNetwork(draft.network(network))))
    refuse(
      'denied',
      `instance ${name} is a copy for a rehearsal, so its NICs must stay in the rehearsal's networks`,
    );
}

/**
 * Checks the changes of one command.
 * @throws Refused if a copy would leave the rehearsal's networks, or if its site would be removed
 */
export function enforceRehearsals(change: Transition): void {
  const { after } = change;
  for (const [was, is] of changed(change, 'instances'))
    if (is?.rehearsal && !sameData(was?.nics, is.nics)) checkCopy(after, is);
  for (const [, site] of changed(change, 'sites'))
    if (site === undefined) for (const instance of after.values('instances')) checkCopy(after, instance);
}

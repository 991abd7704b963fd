/** Warns of the settings of a NIC that its mode ignores. Pure. */
import { isDeepStrictEqual } from 'node:util';
import type { StateView } from '../../../config/api.ts';
import type { Nic } from '../../../config/model.ts';
import { fillNicParams } from '../../../config/params.ts';
import { clusterOf } from '../common/lookup.ts';

const ignored_by_mode: Readonly<Record<string, readonly string[]>> = {
  routed: ['vlan'],
  user: ['link', 'vlan'],
};

/** @param before the NICs before a change; those that keep their settings get no second warning */
export function unusedNicSettings(
  state: StateView,
  nics: readonly Nic[],
  before: readonly Nic[] = [],
): readonly string[] {
  return nics.flatMap((nic, index) => {
    const own = nic.nicparams;
    if (isDeepStrictEqual(own, before.find(({ uuid }) => uuid === nic.uuid)?.nicparams)) return [];
    const { mode } = fillNicParams(clusterOf(state), nic);
    return (ignored_by_mode[mode] ?? [])
      .filter((name) => own[name])
      .map((name) => `NIC ${index}: ${name}=${own[name]} has no effect in the mode ${mode}`);
  });
}

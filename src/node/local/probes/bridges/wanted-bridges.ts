/** Lists the bridges and VLANs that a host checks. This file does no I/O. */
import type { StateView } from '../../../../config/api.ts';
import type { NicParams } from '../../../../config/defaults.ts';
import { checkedBridges, checksBridge, splitChecked } from '../../../../config/networks/bridge-checks.ts';
import { type Wanted, wantedInGroup, wantedOn } from '../starts/wanted.ts';

const max_bridges = 32;

export interface WantedBridges {
  readonly names: readonly string[];
  /** The names that are left out, because of a tag or of the limit on their number. */
  readonly left_out: readonly string[];
  /** The Linux bridges on which a guest has no VLAN. */
  readonly untagged: ReadonlySet<string>;
}

/**
 * @param concerns Whether the guests of a hypervisor use this host's bridges.
 * @param further NICs to check although no guest has them.
 */
export function wantedBridges(
  { state, node_uuid }: { readonly state: StateView; readonly node_uuid: string },
  concerns: (hypervisor: string) => boolean,
  further: readonly NicParams[] = [],
): WantedBridges {
  const untagged = new Set<string>();
  function ofNic(nic: NicParams): readonly string[] {
    if (nic.mode === 'bridged' && !nic.vlan) untagged.add(nic.link);
    return checkedBridges(nic);
  }
  // The NICs of one link share a requirement whatever their VLANs are, and each VLAN has another one.
  const ofGuests = (wanted: ReadonlyMap<string, Wanted>): readonly string[] =>
    [...wanted.values()].flatMap(({ requirement: one }) =>
      one.type === 'link' && concerns(one.hypervisor)
        ? ofNic(one.nic)
        : (one.type === 'probed' && one.bridge) || [],
    );
  // Repair may migrate any guest of the group here. Under the limit, whole bridges come before single VLANs,
  // and this host's own come before the group's.
  const used = [wantedOn, wantedInGroup].flatMap((find) => ofGuests(find(state, node_uuid)).toSorted());
  const rank = (name: string): number => Number(splitChecked(name).vlan !== null);
  const all = [...new Set([...further.flatMap(ofNic), ...used])].sort((a, b) => rank(a) - rank(b));
  const names = all.filter((name) => checksBridge(state, node_uuid, name)).slice(0, max_bridges);
  return { names, left_out: all.filter((name) => !names.includes(name)), untagged };
}

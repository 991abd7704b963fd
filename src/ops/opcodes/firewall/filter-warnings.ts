/**
 * Builds warnings about the packet filters of NICs (security groups and checks of source addresses), and
 * about port forwards, DHCP and DNS for guests, where these may not work as the user expects.
 */

import type { StateView } from '../../../config/api.ts';
import { onlyFilters } from '../../../config/firewall/filter-params.ts';
import { groupsNaming } from '../../../config/firewall/group-rules.ts';
import { memberInstances } from '../../../config/firewall/members.ts';
import { nicFilter } from '../../../config/firewall/nic-filter.ts';
import { networkOfNic } from '../../../config/firewall/policy.ts';
import { parseRule } from '../../../config/firewall/rule.ts';
import type { Instance, Network, Nic } from '../../../config/model.ts';
import { addressValue, parseRange } from '../../../config/networks/addresses.ts';
import { forwardText } from '../../../config/networks/forwards.ts';
import { addressesOf } from '../../../config/networks/pool.ts';

const max_warnings = 10;

const notMatched = (group: string): string => `rules with group:${group} do not match it`;

const warning = (instance: string, index: number, effect: string): string =>
  `NIC ${index} of instance ${instance} has no recorded IP address, so ${effect}; set one with ip=ADDRESS`;

function bounded(warnings: readonly string[]): readonly string[] {
  const more = warnings.length - max_warnings;
  return more > 1 ? [...warnings.slice(0, max_warnings), `${more} similar warnings are not shown`] : warnings;
}

/**
 * Returns the NIC's security groups if the NIC contributes no IP address to them, and otherwise an empty
 * list.
 */
function groupsWithoutAddress(nic: Nic, network: Network | undefined): readonly string[] {
  const { groups, extra_sources } = nicFilter(nic, network);
  return nic.ip !== null || extra_sources.some((source) => addressValue(source) !== null) ? [] : groups;
}

function effectsOn(state: StateView, nic: Nic, network = networkOfNic(state, nic)): readonly string[] {
  const { source_check, extra_sources } = nicFilter(nic, network);
  const cut_off =
    source_check && nic.ip === null && extra_sources.every((source) => parseRange(source) === null);
  const named = groupsWithoutAddress(nic, network).filter(
    (group) => groupsNaming(state.list('security_groups'), group).length > 0,
  );
  return [...(cut_off ? ['source checks drop its IP traffic'] : []), ...named.map(notMatched)];
}

/** @param before The NICs before a change. Problems that they already had are not reported again. */
export function nicWarnings(
  state: StateView,
  { name, nics }: Pick<Instance, 'name' | 'nics'>,
  before: readonly Nic[] = [],
): readonly string[] {
  return nics.flatMap((nic, index) => {
    const known = before.filter(({ uuid }) => uuid === nic.uuid).flatMap((old) => effectsOn(state, old));
    return effectsOn(state, nic).flatMap((effect) =>
      known.includes(effect) ? [] : warning(name, index, effect),
    );
  });
}

/** Returns warnings about the new problems that a change to a network causes for its NICs. */
export function networkWarnings(state: StateView, after: Network): readonly string[] {
  const warnings = state.find('instances', `network ${after.uuid}`).flatMap(({ name, nics }) =>
    nics.flatMap((nic, index) => {
      if (nic.network !== after.uuid) return [];
      const known = effectsOn(state, nic);
      return effectsOn(state, nic, after).flatMap((effect) =>
        known.includes(effect) ? [] : warning(name, index, effect),
      );
    }),
  );
  return bounded(warnings);
}

/**
 * Returns a warning for each NIC without an IP address in a security group that the new rules name as a peer.
 */
export function peerWarnings(state: StateView, rules: readonly string[]): readonly string[] {
  const warnings: string[] = [];
  for (const group of new Set(rules.flatMap((rule) => parseRule(rule).groups)))
    for (const { name, nics } of memberInstances(state, group))
      for (const [index, nic] of nics.entries())
        if (groupsWithoutAddress(nic, networkOfNic(state, nic)).includes(group))
          warnings.push(warning(name, index, notMatched(group)));
  return bounded(warnings);
}

type WithParams = Pick<Nic, 'nicparams'>;

/** Warns of the filter settings that are lost when an import replaces the NICs of the backup. */
export function replacedNicWarnings(
  saved: readonly WithParams[],
  given: readonly WithParams[],
): readonly string[] {
  return given.flatMap(({ nicparams }, index) => {
    const lost = Object.entries(onlyFilters(saved[index]?.nicparams ?? {})).filter(
      ([key]) => !(key in nicparams),
    );
    const text = lost.map((entry) => entry.join('=')).join();
    return text === '' ? [] : `NIC ${index} had ${text} in the backup, but the NIC that replaces it does not`;
  });
}

/**
 * Warns of the `extra_sources` (further addresses from which a NIC may send) that a clone, or a backup that
 * is restored under another name, inherits from its original.
 */
export function copiedSourceWarnings(nics: readonly WithParams[]): readonly string[] {
  return nics.flatMap(({ nicparams: { extra_sources } }, index) =>
    extra_sources
      ? `NIC ${index} of the copy may also send from ${extra_sources}; to prevent that, set extra_sources=none`
      : [],
  );
}

export function lostForwardWarnings(
  state: StateView,
  before: readonly Nic[],
  after: readonly Nic[],
): readonly string[] {
  return before.flatMap((nic) => {
    const kept = after.filter(({ network }) => network === nic.network).flatMap(addressesOf);
    return (networkOfNic(state, nic)?.forwards ?? [])
      .filter(({ address }) => addressesOf(nic).includes(address) && !kept.includes(address))
      .map(
        (forward) =>
          `the port forward ${forwardText(forward)} is removed when the instance loses that address`,
      );
  });
}

/**
 * Warns of network changes that disrupt running guests. Hosts apply these settings at once, but a guest
 * learns of them only when it renews its DHCP lease.
 */
export function runningGuestWarnings(state: StateView, before: Network, after: Network): readonly string[] {
  if (!state.find('instances', `network ${before.uuid}`).some(({ admin_state }) => admin_state === 'up'))
    return [];
  const differs = (...keys: readonly (keyof Network)[]): boolean =>
    keys.some((key) => (before[key] || null) !== (after[key] || null));
  const is_private = before.vni !== undefined;
  const effects = [
    is_private && differs('mtu') && 'lose large packets',
    is_private && differs('gateway', 'gateway6') && 'lose their gateway and name server',
    before.dhcp && differs('dns_domain') && 'fail to resolve short names',
  ];
  const until = after.dhcp
    ? 'they renew their DHCP leases, which can take 30 minutes'
    : 'you change their settings';
  return effects.flatMap((effect) => (effect ? `running guests may ${effect} until ${until}` : []));
}

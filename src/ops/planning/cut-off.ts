/** Finds out from a node's report whether a guest is cut off from its network there, or would be. Pure. */
import type { StateView } from '../../config/api.ts';
import { nicLink } from '../../config/firewall/nic-link.ts';
import { networkOfNic } from '../../config/firewall/policy.ts';
import type { Instance, Node } from '../../config/model.ts';
import { checkedBridges } from '../../config/networks/bridge-checks.ts';
import { communication_link } from '../../drivers/network/types.ts';
import type { GuestNetworkFaults } from '../host-problems.ts';
import type { LiveNode } from '../types.ts';
import { blocksGuest } from './guest-problems.ts';
import { obstacleFinder, unmetRequirements } from './obstacles.ts';
import { whyNoNamedPool } from './pool-claims.ts';

type Reports = (node_uuid: string) => LiveNode | undefined;

export interface CutOff {
  /** A clause, such as `bridge "br1" is down`. */
  readonly reason: string;
  /**
   * The node has lost the primary network. Without a second network, its guests would fail over by the
   * timeout.
   */
  readonly is_urgent: boolean;
  /** The guest is unreachable where it is, so restarting it elsewhere causes no additional outage. */
  readonly justifies_restart: boolean;
}

function linksOn(state: StateView, { nics }: Instance, node: Node) {
  const group = state.get('groups', node.group) ?? null;
  return nics
    .map((nic) => {
      const params = nicLink(state, nic, group);
      const network = networkOfNic(state, nic);
      // Tunnels use the secondary addresses, so only NAT depends on the host's primary network.
      const is_tunneled = network?.vni !== undefined && network.nat !== true;
      return { link: params.link, checked: checkedBridges(params), is_tunneled };
    })
    .filter(({ link }) => link !== communication_link);
}

/** A cheap check of whether any guest may be cut off on the node. */
export function hasLostNetwork(report: LiveNode | undefined): boolean {
  const { guest_networks: faults, problems = [] } = report?.probes ?? {};
  if (faults !== undefined && (faults.lost.length > 0 || faults.working_without_primary)) return true;
  return report?.broken_nics !== undefined || problems.some(({ repels_guests }) => repels_guests);
}

/** Returns null if the node has reported nothing that affects the instance's NICs. */
export function cutOffOn(
  state: StateView,
  instance: Instance,
  node: Node,
  report: LiveNode | undefined,
): CutOff | null {
  if (report === undefined || !hasLostNetwork(report)) return null;
  const faults = report.probes?.guest_networks;
  const lost = faults && lostLinks(state, instance, node, faults);
  if (lost) return lost;
  const reason = otherFault(state, instance, report);
  // These faults are neither urgent nor justify a restart, because their checks only read settings or test a
  // part of the guest's traffic.
  return reason === undefined ? null : { reason, is_urgent: false, justifies_restart: false };
}

function otherFault(state: StateView, instance: Instance, report: LiveNode): string | undefined {
  const broken = report.broken_nics?.find((nic) => nic.instance === instance.name);
  if (broken !== undefined) return `NIC ${broken.nic} cannot be restored: ${broken.reason}`;
  const problem = report.probes?.problems.find(
    (one) => one.repels_guests && blocksGuest(state, one, instance),
  );
  return problem && `the host ${problem.text}`;
}

function lostLinks(
  state: StateView,
  instance: Instance,
  node: Node,
  faults: GuestNetworkFaults,
): CutOff | null {
  const { working_without_primary: working } = faults;
  const links = linksOn(state, instance, node);
  const losses = links.flatMap(
    ({ checked }) =>
      faults.lost.find(
        ({ bridge, spared = [] }) =>
          checked.includes(bridge) && !checked.some((name) => spared.includes(name)),
      ) ?? [],
  );
  const certain = losses.filter(({ is_certain }) => is_certain);
  if (working !== undefined) {
    const in_doubt = links.filter(
      ({ checked, is_tunneled }) => !is_tunneled && !checked.some((name) => working.includes(name)),
    );
    if (in_doubt.length === 0) return null;
    const reason = losses[0]?.reason ?? 'the host has lost the primary network';
    return {
      reason,
      is_urgent: true,
      justifies_restart: certain.length > 0 || in_doubt.length === links.length,
    };
  }
  if (losses[0] === undefined) return null;
  return { reason: losses[0].reason, is_urgent: false, justifies_restart: certain.length === links.length };
}

/**
 * Returns a function that lists the nodes to which moving an instance would not help, because it would be cut
 * off or could not start there. Each item is a node's UUID and a reason, which is worded to follow the node's
 * name.
 */
export function noRefugeFinder(
  state: StateView,
  live: Reports,
): (instance: Instance) => readonly (readonly [string, string])[] {
  const findObstacles = obstacleFinder(state, unmetRequirements(state, live));
  function reasonOn(instance: Instance, node: Node): string | undefined {
    const report = live(node.uuid);
    const unreached = report?.probes?.guest_networks?.unreached;
    const link =
      unreached &&
      linksOn(state, instance, node).find(({ checked }) => checked.some((name) => unreached.includes(name)));
    if (link) return `bridge "${link.link}" has never reached the other nodes`;
    const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
    const no_pool = whyNoNamedPool(state, live, node.uuid, disks);
    if (no_pool) return `it ${no_pool}`;
    return findObstacles(instance)?.[node.uuid]?.reason ?? cutOffOn(state, instance, node, report)?.reason;
  }
  return (instance) =>
    state.list('nodes').flatMap((node) => {
      const reason = node.uuid === instance.owner.node ? undefined : reasonOn(instance, node);
      return reason === undefined ? [] : [[node.uuid, `would be no better: ${reason}`] as const];
    });
}

/** Lists the nodes on which a guest that is reachable now would be unreachable, each with the reason. */
export function nodesThatCutOff(
  state: StateView,
  instance: Instance,
  live: Reports,
): readonly (readonly [string, string])[] {
  const found = state.list('nodes').flatMap((node) => {
    const cut_off = cutOffOn(state, instance, node, live(node.uuid));
    return cut_off?.justifies_restart ? [[node.uuid, `would cut it off: ${cut_off.reason}`] as const] : [];
  });
  return found.some(([node]) => node === instance.owner.node) ? [] : found;
}

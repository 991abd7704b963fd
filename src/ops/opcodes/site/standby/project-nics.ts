/**
 * Leaves a NIC out of a standby (the stopped copy of another cluster's instance) if the instance belongs to a
 * project (a tenant) that cannot use the NIC's network in this cluster. A project's users choose the networks
 * of their instances, so a missing network must cost only that NIC and not the whole standby.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Network, Nic } from '../../../../config/model.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { shorten } from '../../../params.ts';
import { findNetwork } from '../../common/lookup.ts';
import type { NicScene, SentNic } from './nics.ts';

/**
 * Returns the local network that corresponds to a network of the other cluster. Returns undefined if there is
 * none, or if it is mapped to a link, such as a bridge.
 */
export function mappedNetwork(
  state: StateView,
  { networks }: Pick<Site, 'networks'>,
  theirs: string,
): Network | undefined {
  return Object.hasOwn(networks, theirs)
    ? findNetwork(state, networks[theirs]!)
    : state.list('networks').find(({ name }) => name === theirs);
}

function isConnected(
  { state, uuid }: NicScene,
  network: Network,
  allowed: readonly string[] | null,
): boolean {
  const node = state.get('nodes', state.get('instances', uuid)?.owner.node ?? '');
  const candidates = node ? [node.group] : allowed;
  return state
    .list('groups')
    .some(
      (group) => (candidates?.includes(group.uuid) ?? true) && group.networks?.[network.uuid] !== undefined,
    );
}

/** Returns whether the standby must do without this NIC, and warns if so. */
export function leavesOut(scene: NicScene, nic: SentNic, had: Nic | undefined): boolean {
  const { state, site } = scene;
  const project = state.get('projects', scene.project ?? '');
  if (project === undefined || nic.network === null) return false;
  const network = mappedNetwork(state, site, nic.network);
  if (network && had?.network === network.uuid) return false;
  if (network && project.networks.includes(network.uuid) && isConnected(scene, network, project.groups))
    return false;
  scene.warn(
    `NIC ${nic.mac} is left out, because its project cannot use network ${shorten(nic.network)} at the standby's site; see skein site compare ${site.name} there`,
  );
  return true;
}

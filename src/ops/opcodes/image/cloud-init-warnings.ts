/**
 * Tells the administrator which settings will not reach a guest through cloud-init, and what to do about it.
 * Pure.
 */

import type { StateView } from '../../../config/api.ts';
import { placeDevices, placeIn } from '../../../config/instances/machine/record.ts';
import {
  cloud_init_params,
  user_data_params,
  usesCloudInit,
} from '../../../config/instances/os-parameters.ts';
import type { Instance, Network, Params } from '../../../config/model.ts';
import { fillNicParams } from '../../../config/params.ts';
import { communication_link } from '../../../drivers/network/types.ts';
import { clusterOf, groupOfNode } from '../common/lookup.ts';
import { type GuestInterface, type GuestNic, guestNetwork, inGuestOrder } from './guest-network.ts';

type Guest = Pick<Instance, 'name' | 'nics' | 'machine' | 'primary_node' | 'osparams' | 'osparams_private'>;
type LinkedNic = GuestNic & { readonly vlan: string };

const { enabled, dns, network: when, ssh_keys } = cloud_init_params;
const first_boot_params = [ssh_keys, ...user_data_params];
const settings = [...first_boot_params, dns, when];

const givenIn = (params: Params, names: readonly string[]): readonly string[] =>
  names.filter((name) => params[name] && params[name] !== 'default');

/**
 * Returns a placeholder address for a NIC that requests one from a pool. The pool assigns the real address
 * only when the change is committed, and for the warnings any address in its range will do.
 */
function sampleAddress(ip: string, network: Network | undefined): string {
  if (!ip.startsWith('pool')) return ip;
  const prefix = (ip === 'pool6' ? null : network?.network) ?? network?.network6;
  return prefix?.split('/')[0] ?? ip;
}

function linkedNics(state: StateView, { nics, machine, primary_node }: Guest): readonly LinkedNic[] {
  // The record does not have the NICs of a planned change yet.
  const uuids = nics.map(({ uuid }) => uuid);
  const placed = machine && placeDevices(uuids, machine.nics);
  return nics.map((nic) => {
    const { mode, link, vlan } = fillNicParams(clusterOf(state), nic, groupOfNode(state, primary_node));
    const network = nic.network === null ? undefined : state.get('networks', nic.network);
    const [ip = null, ...more_ips] = [nic.ip ?? [], nic.more_ips ?? []]
      .flat()
      .map((each) => sampleAddress(each, network));
    return {
      mac: nic.mac,
      ...placeIn(placed, nic.uuid),
      ip,
      more_ips,
      mode,
      link,
      vlan,
      ...(network && { network, stored_network: network }),
    };
  });
}

function nicProblem(
  { ip, more_ips = [], mode, link, vlan, network }: LinkedNic,
  { addresses, dhcp }: GuestInterface,
): string | null {
  if (ip === null || link === communication_link) return null;
  if (mode === 'user') return 'the guest does not get its address, because QEMU assigns one in the mode user';
  if (addresses.length <= more_ips.length)
    return `cloud-init does not set its address, because no prefix length is known, and the NIC ${dhcp ? 'uses DHCP' : 'stays unconfigured'}; put it into a network (network=NAME)`;
  if (mode !== 'routed' && vlan.startsWith(':'))
    return 'it has only tagged VLANs, but cloud-init sets its address without a tag; name an untagged VLAN too, or configure the guest yourself';
  if (mode === 'routed' && !network && !addresses.some(({ gateway }) => gateway))
    return 'cloud-init gives it no route, because another NIC has the default route; put it into a network (network=NAME)';
  return null;
}

function* networkWarnings(state: StateView, guest: Guest): Iterable<string> {
  const nics = linkedNics(state, guest);
  const interfaces = guestNetwork(nics);
  for (const [index, nic] of nics.entries()) {
    const problem = nicProblem(nic, interfaces[inGuestOrder(nics).indexOf(nic)]!);
    if (problem !== null) yield `NIC ${index}: ${problem}`;
  }
  const has_dns = Boolean(guest.osparams[dns]);
  if (has_dns && nics.length === 0) yield 'the name servers have no effect, because the instance has no NIC';
  if (
    !guest.osparams[when] &&
    ((has_dns && interfaces[0]?.dhcp) || nics.some(({ mode }) => mode === 'routed'))
  )
    yield `cloud-init gets no name servers for DHCP and only partial settings for routed NICs; at feature level 4, set -O ${when}=every-boot`;
  else if (has_dns && interfaces[0]?.dhcp)
    yield 'NIC 0 uses DHCP, so a guest without netplan may prefer the name servers of the DHCP server to the given ones';
}

function* withoutVolume(given: Params): Iterable<string> {
  const names = givenIn(given, settings);
  if (names.length > 0)
    yield `these OS parameters have no effect without -O ${enabled}=yes: ${names.join(', ')}`;
}

/**
 * @param from_image Whether the guest is installed without an OS definition, whose scripts could otherwise
 * set the addresses.
 */
export function* creationWarnings(
  state: StateView,
  guest: Guest,
  secret: Params,
  from_image: boolean,
): Iterable<string> {
  const unstored = givenIn(secret, [enabled, ...settings]);
  if (unstored.length > 0)
    yield `secret OS parameters are not stored, so cloud-init does not get ${unstored.join(', ')}; use --user-data, --ssh-key or --dns`;
  if (usesCloudInit(guest.osparams)) return yield* networkWarnings(state, guest);
  yield* withoutVolume({ ...guest.osparams, ...guest.osparams_private });
  const without_dhcp = guest.nics.filter(({ network }) => !network || !state.get('networks', network)?.dhcp);
  if (from_image && without_dhcp.some(({ ip }) => ip !== null))
    yield 'without cloud-init, the guest is not told its IP addresses; set them in the guest or in your DHCP server';
}

/** Yields the warnings for an instance whose disks are a copy of another instance's disks. */
export function* copyWarnings(state: StateView, guest: Guest): Iterable<string> {
  // Skein's own DHCP server identifies guests by their MAC addresses, so a copied machine ID does no harm
  // there.
  if (guest.nics.every(({ ip, network }) => ip !== null && state.get('networks', network ?? '')?.dhcp))
    return;
  const { osparams } = guest;
  const nics = inGuestOrder(linkedNics(state, guest));
  // In the mode `user`, each guest has a DHCP server of its own.
  const shares_server = guestNetwork(nics).some(({ dhcp }, index) => dhcp && nics[index]!.mode !== 'user');
  if (nics.length > 0 && !(usesCloudInit(osparams) && osparams[when]))
    yield 'the copy keeps the /etc/machine-id of its source and may get the same DHCP lease; if it uses DHCP, empty that file in the copy and restart it';
  else if (shares_server)
    yield 'if the guest uses systemd-networkd without netplan, the copy may get the DHCP lease of its source; in that case, empty /etc/machine-id in the copy and restart it';
}

function howToApply(before: Guest, { name, osparams }: Guest): string {
  if (osparams[when] !== 'every-boot')
    return `cloud-init sets the network only at the first boot of ${name}; after that, change it in the guest, or set -O ${when}=every-boot`;
  // Switching to `every-boot` takes two starts, because cloud-init reads that setting only after it has
  // configured the network.
  const twice = usesCloudInit(before.osparams) && before.osparams[when] !== 'every-boot';
  return `cloud-init applies the new network settings at the ${twice ? 'second start from now' : 'next start'} (skein instance reboot ${name})`;
}

/** @param given the public and private OS parameters of the request */
export function* changeWarnings(
  state: StateView,
  before: Guest,
  after: Guest,
  given: Params,
): Iterable<string> {
  if (!usesCloudInit(after.osparams)) return yield* withoutVolume(given);
  if (!usesCloudInit(before.osparams))
    yield 'the guest gets a cloud-init volume at its next start; cloud-init may treat that as a first boot and replace the SSH host keys';
  else if (first_boot_params.some((name) => name in given))
    yield `cloud-init applies SSH keys and most user data only at the first boot; if ${after.name} has already booted, make the change in the guest too, or reinstall it`;
  const networkOf = (guest: Guest): string =>
    JSON.stringify([linkedNics(state, guest), guest.osparams[dns], guest.osparams[when] === 'every-boot']);
  if (networkOf(before) === networkOf(after)) return;
  yield* networkWarnings(state, after);
  yield howToApply(before, after);
}

/** @param given The OS parameters of the request. They apply only to that job, and are not stored. */
export function* reinstallWarnings(
  { name, osparams }: Guest,
  given: Params,
  is_new_image: boolean,
): Iterable<string> {
  const names = givenIn(given, [enabled, ...settings]);
  if (names.length > 0)
    yield `a reinstallation stores no OS parameters, so cloud-init does not get ${names.join(', ')}; set them with skein instance modify before you start ${name}`;
  else if (is_new_image && !usesCloudInit(osparams))
    yield `${name} has no cloud-init volume; if the image needs one, run skein instance modify --ssh-key FILE ${name} before you start it`;
}

export function* gatewayWarnings(state: StateView, before: Network, after: Network): Iterable<string> {
  if (before.gateway === after.gateway && before.gateway6 === after.gateway6) return;
  if (state.find('instances', `network ${after.uuid}`).some(({ osparams }) => usesCloudInit(osparams)))
    yield `guests with ${when}=every-boot get the new gateway at their next start; in other guests, change it yourself`;
}

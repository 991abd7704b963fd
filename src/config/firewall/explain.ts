/**
 * Explains from the configuration whether a new connection is allowed, and by which rule. It cannot take
 * routers or a guest's own firewall into account.
 */

import { cluster_key } from '../keys.ts';
import { contains, parseRange } from '../networks/addresses.ts';
import { forwardText } from '../networks/forwards.ts';
import type { TableReader } from '../store/table-reader.ts';
import { addressEndpoint, type Endpoint } from './endpoints.ts';
import { icmp4, icmp6, icmpTypeNumber, isIcmp } from './icmp-types.ts';
import { isBlocked, nicFilter } from './nic-filter.ts';
import { addressScope, type Connection, type Decision, decide, policyOf } from './policy.ts';
import { type Direction, protocolNumbers } from './rule.ts';

type Family = 'IPv4' | 'IPv6';

export interface CheckStep extends Decision {
  /**
   * Where this step takes place: in the sender's filter (`out`), in the network between the two, or in the
   * receiver's filter (`in`).
   */
  readonly at: Direction | 'network';
  readonly reason: string;
}

export interface CheckedPath {
  readonly family: Family;
  readonly from: string;
  readonly to: string;
  /** Null if the NIC has no recorded address. */
  readonly source: string | null;
  readonly destination: string | null;
  readonly allowed: boolean;
  readonly steps: readonly CheckStep[];
}

export interface Probe {
  readonly from: Endpoint;
  readonly to: Endpoint;
  /** The protocol in the spelling that `parseProtocol` returns. It is never `any`. */
  readonly protocol: string;
  readonly port: number;
  readonly icmp_type?: string | undefined;
}

type Addresses = Pick<CheckedPath, 'family' | 'source' | 'destination'>;

const familyOf = (address: string): Family => (address.includes(':') ? 'IPv6' : 'IPv4');
const networkStep = (allowed: boolean, reason: string): CheckStep => ({
  at: 'network',
  allowed,
  rule: null,
  reason,
});

function filterSteps(
  state: TableReader,
  { guest, label, network, addresses }: Endpoint,
  connection: Connection,
): readonly CheckStep[] {
  if (guest === null) return [];
  const at = connection.direction;
  if (isBlocked(guest.nic))
    return [
      {
        at,
        allowed: false,
        rule: null,
        reason: `${label} drops all traffic, because one of its security groups is missing`,
      },
    ];
  const { groups, source_check, extra_sources } = nicFilter(guest.nic, network);
  if (source_check && addresses.length + extra_sources.length === 0)
    return [{ at, allowed: false, rule: null, reason: `${label} has source checks but no recorded address` }];
  const { allowed, rule } = decide(policyOf(state, guest.nic), connection);
  let why = `drops it, because no "${at}" rule of ${groups.join(', ')} allows it`;
  if (rule !== null) why = `${allowed ? 'allows' : 'drops'} it by the rule "${rule.text}" of ${rule.group}`;
  else if (groups.length === 0) why = 'has no security group';
  else if (allowed) why = 'allows it, because no rule restricts this outgoing connection';
  const pending = guest.instance.retired?.nics.length
    ? ', but changes of its NICs wait for its next start'
    : '';
  return [{ at, allowed, rule, reason: `${label} ${why}${pending}` }];
}

const special_prefixes = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'];

/**
 * Returns the class of addresses that NAT never reaches and that contains this address, or undefined if there
 * is none. Storage servers are blocked too, but only the hosts know their addresses.
 */
function whyBlocked(state: TableReader, address: string): string | undefined {
  const { master_ip = '', nat_blocked = [] } = state.get('cluster', cluster_key) ?? {};
  const blocked = {
    'the nodes': state.list('nodes').flatMap(({ primary_ip, secondary_ip }) => [primary_ip, secondary_ip]),
    'the master IP': [master_ip],
    'the addresses in the cluster parameter nat_blocked': nat_blocked,
    'loopback, link-local or multicast addresses': special_prefixes,
  };
  const covers = (text: string): boolean => contains(parseRange(text), parseRange(address)!);
  return Object.entries(blocked).find(([, ranges]) => ranges.some(covers))?.[0];
}

/**
 * The step between the sender's and the receiver's filters, such as NAT or a port forward, with the parts of
 * the connection that it rewrites.
 */
interface Crossing extends Partial<Pick<Probe, 'to' | 'port'>> {
  readonly step: CheckStep;
  readonly source?: string;
}

function leavePrivate(
  state: TableReader,
  { network, guest }: Endpoint,
  { family, destination }: Addresses,
): Crossing {
  const subject = `the private network ${network!.name}`;
  if (!network!.nat) return { step: networkStep(false, `${subject} has no NAT`) };
  if (family === 'IPv6') return { step: networkStep(false, `${subject} has NAT only for IPv4`) };
  const blocked = destination && whyBlocked(state, destination);
  if (blocked) return { step: networkStep(false, `${subject} never reaches ${blocked}`) };
  const source = state.get('nodes', guest?.instance.owner.node ?? '')?.primary_ip;
  const reason = `NAT gives it an address of its host${source ? `, normally ${source}` : ''}, but never lets it reach a storage server`;
  return { step: networkStep(true, reason), ...(source && { source }) };
}

function crossing(
  state: TableReader,
  { from, to, protocol, port }: Probe,
  addresses: Addresses,
): Crossing | null {
  const [inside, target] = [addressScope(from.network), addressScope(to.network)];
  if (target !== '')
    return inside === target
      ? null
      : {
          step: networkStep(false, `the private network ${to.network!.name} is isolated from other networks`),
        };
  if (inside !== '') return leavePrivate(state, from, addresses);
  if (addresses.destination !== state.get('cluster', cluster_key)?.master_ip) return null;
  for (const network of state.list('networks')) {
    const forward = network.forwards?.find((each) => each.protocol === protocol && each.port === port);
    if (forward === undefined) continue;
    const step = networkStep(true, `network ${network.name} has the port forward ${forwardText(forward)}`);
    return { step, to: addressEndpoint(state, forward.address, network), port: forward.target_port };
  }
  return null;
}

function stepsOf(
  state: TableReader,
  probe: Probe,
  addresses: Addresses,
  name_servers: readonly string[],
): readonly CheckStep[] {
  const { family, source, destination } = addresses;
  // Only `icmp` has two IP protocol numbers: the first for IPv4, and the second for IPv6.
  const protocol = protocolNumbers(probe.protocol).at(family === 'IPv4' ? 0 : -1)!;
  const is_blocked = probe.from.guest !== null && isBlocked(probe.from.guest.nic);
  if (!is_blocked && probe.port === 53 && destination !== null && name_servers.includes(destination))
    return [networkStep(true, 'the name server of a network with DHCP can always be reached')];
  const way = crossing(state, probe, addresses);
  const sent = filterSteps(state, probe.from, {
    direction: 'out',
    peer: destination,
    protocol,
    port: probe.port,
    icmp_type: probe.icmp_type,
  });
  if (way?.step.allowed === false) return [...sent, way.step];
  const arriving = {
    direction: 'in',
    peer: way?.source ?? source,
    protocol,
    port: way?.port ?? probe.port,
    icmp_type: probe.icmp_type,
  } as const;
  return [...sent, ...(way ? [way.step] : []), ...filterSteps(state, way?.to ?? probe.to, arriving)];
}

/** Each version of ICMP, and some of its types, exist in only one family. */
function existsIn(family: Family, { protocol, icmp_type = 'echo-request' }: Probe): boolean {
  const [numbers, own] = [protocolNumbers(protocol), family === 'IPv4' ? icmp4 : icmp6];
  return !numbers.some(isIcmp) || (numbers.includes(own) && icmpTypeNumber(own, icmp_type) !== null);
}

/**
 * Returns one path for each address family that both ends have. A NIC without a recorded address may have
 * either.
 * @param name_servers the addresses at which Skein serves DNS to the sender
 */
export function explainConnection(
  state: TableReader,
  probe: Probe,
  name_servers: readonly string[] = [],
): readonly CheckedPath[] {
  return (['IPv4', 'IPv6'] as const).flatMap((family) => {
    const [source, destination] = [probe.from, probe.to].map(({ addresses }) =>
      addresses.length === 0 ? null : addresses.find((address) => familyOf(address) === family),
    );
    if (source === undefined || destination === undefined || !existsIn(family, probe)) return [];
    const steps = stepsOf(state, probe, { family, source, destination }, name_servers);
    const allowed = steps.every((step) => step.allowed);
    return { family, from: probe.from.label, to: probe.to.label, source, destination, allowed, steps };
  });
}

/**
 * Parses Ganeti's dictionaries for the disks and NICs of a new instance, and plans these devices. The
 * functions are pure: the caller supplies the randomness for UUIDs and MAC addresses.
 */

import type { StateView } from '../../../config/api.ts';
import { poolLocation, poolOf, templateOf, usesDrbd } from '../../../config/disk-templates.ts';
import type { DiskRole } from '../../../config/disks/state-disks.ts';
import { parseFilterParams } from '../../../config/firewall/filter-params.ts';
import { limits } from '../../../config/limits.ts';
import type { Disk, Network, Nic, Params } from '../../../config/model.ts';
import { withoutRates } from '../../../config/networks/nic-rates.ts';
import { isWish, withAddresses } from '../../../config/networks/pool.ts';
import { fillDiskParams } from '../../../config/params.ts';
import { paramsInPool } from '../../../config/storage/pools.ts';
import { checkIp, checkMac, checkNewName } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { isObject, type Param, shorten, wrongInput } from '../../params.ts';
import { clusterOf, groupOfNode, needNetwork } from '../common/lookup.ts';
import { checkNicParams, sizeMib } from '../common/param-check.ts';
import { asOpError } from '../common/refusals.ts';
import { chooseVolumes } from '../disk/disk-storage.ts';
import { planDrbdDisk } from '../disk/drbd-disks.ts';
import { checkOwnParams, needLevelForParams, paramsToStore, readOwnParams } from '../disk/own-params.ts';
import { needPoolOnNodes, requestedPool } from '../disk/requested-pool.ts';
import type { DiskHome } from '../disk/sub-directory.ts';

export interface DiskRequest {
  readonly size_mib: number;
  readonly mode: 'rw' | 'ro';
  readonly name: string | null;
  /**
   * The existing volume that the disk adopts. `size_mib` is 0 until the node has reported the volume's size.
   */
  readonly adopt?: string;
  /** All other fields; {@link planDisks} checks them against the template. */
  readonly params?: Params;
  /**
   * The kind of firmware or TPM state that the disk holds. Undefined for an ordinary disk. Users cannot set
   * it.
   */
  readonly role?: DiskRole;
  /**
   * The prefix of the new disk's UUID. It keeps the serial number by which a guest recognizes the disk
   * (`diskSerial`). Users cannot set it.
   */
  readonly serial?: string;
}

export interface NicRequest {
  /** The MAC address, or null to generate a random one. */
  readonly mac: string | null;
  /**
   * The IP addresses. An entry may also be a request for an address from the pool, such as `pool` (see
   * {@link isWish}).
   */
  readonly ips: readonly string[];
  /**
   * The user has not chosen `ips`, so a network with DHCP or an overlay gives an address of each family
   * instead.
   */
  readonly default_ips?: true;
  /** The name or UUID of the NIC's network, or null if it is in none. */
  readonly network: string | null;
  readonly name: string | null;
  readonly nicparams: Params;
  readonly slot?: number;
}

export const max_disks = 16;
export const max_nics = 8;

const nullableString = (description: string) => ({ type: ['string', 'null'], description });

/** The JSON Schemas of the fields that {@link readDisk} accepts. */
export const disk_fields = {
  size: { type: ['integer', 'string'], description: 'A number of MiB, or a size such as 512m or 10g' },
  mode: { enum: ['rw', 'ro', null] },
  name: nullableString('A name that can be used instead of the index'),
  adopt: nullableString('An existing logical volume or block device to use, with its data and size'),
};

/** The JSON Schemas of the fields that {@link readNic} accepts. */
export const nic_fields = {
  mac: nullableString('An address, or auto'),
  ip: nullableString('An address, none, pool, pool4 or pool6; separate several with +'),
  mode: nullableString('bridged, routed, openvswitch or user'),
  link: nullableString('Bridge, switch or routing table'),
  bridge: nullableString('Old name for link'),
  vlan: { type: ['string', 'integer', 'null'], description: 'Such as .10 (untagged) or :20:30 (tagged)' },
  rate_in: nullableString('Limit of the traffic to the guest, such as 100mbit; none, or default'),
  rate_out: nullableString('Limit of the traffic from the guest'),
  firewall: nullableString('Security groups, separated by +, or none'),
  missing_firewall: nullableString(
    'Security groups that the NIC waits for while it drops all traffic, or none',
  ),
  source_check: {
    type: ['string', 'boolean', 'null'],
    description: 'Whether the guest may send only from its own addresses: yes, no or default',
  },
  extra_sources: nullableString(
    'Further MAC addresses, IP addresses and prefixes to send from, separated by +, or none',
  ),
  max_connections: {
    type: ['string', 'integer', 'null'],
    description: 'Limit of the tracked connections, from 256 to 262144, or default',
  },
  name: disk_fields.name,
  network: nullableString('Name or UUID of a network, which sets mode, link and vlan'),
};

/**
 * Returns the JSON Schema of a disk or a NIC. Unknown fields may be null, because Ganeti's clients send null
 * for fields that Skein does not have.
 */
export const deviceSchema = (properties: object) => ({
  type: 'object',
  properties,
  // The other fields of a disk are its parameters.
  additionalProperties: { type: 'size' in properties ? ['string', 'number', 'boolean', 'null'] : 'null' },
});

/**
 * A parameter that is a list of objects. Only that shape is checked here. {@link readDisk} and
 * {@link readNic} parse the fields, so that their errors can name the invalid field.
 * @param fields The JSON Schemas of the objects' fields.
 */
export function dicts(most: number, fields?: object): Param<readonly Record<string, unknown>[]> {
  return {
    expected: `a list of at most ${most} objects`,
    schema: { type: 'array', maxItems: most, items: fields ? deviceSchema(fields) : { type: 'object' } },
    required: true,
    read: (value) =>
      Array.isArray(value) && value.length <= most && value.every(isObject) ? value : undefined,
  };
}

function only(what: string, given: Record<string, unknown>, known: readonly string[]): void {
  for (const [key, value] of Object.entries(given)) {
    if (!known.includes(key) && value !== null)
      throw wrongInput(`${what}: unknown field ${JSON.stringify(key)}: expected ${known.join(', ')}`);
  }
}

function textOrNull(what: string, value: unknown): string | null {
  if (value === undefined || value === null || value === 'none' || value === 'None' || value === '')
    return null;
  if (typeof value === 'string' && value.length <= 128) return value;
  throw wrongInput(`${what} is ${shorten(value)}: expected a string of at most 128 characters`);
}

function newName(what: string, value: unknown): string | null {
  const name = textOrNull(`${what}: name`, value);
  const wrong = name === null ? null : checkNewName(name);
  if (wrong !== null) throw wrongInput(`${what}: ${wrong}`, invalidParameter('ip'));
  return name;
}

export function readDisk(given: Record<string, unknown>, index: number): DiskRequest {
  const what = `disk ${index}`;
  const params = readOwnParams(what, given, Object.keys(disk_fields));
  const { adopt = null } = given;
  if (adopt !== null && (typeof adopt !== 'string' || adopt === '' || adopt.length > 512))
    throw wrongInput(`${what}: adopt is ${shorten(adopt)}: expected a logical volume or a block device`);
  const size_mib = adopt !== null && given.size == null ? 0 : sizeMib(given.size);
  if (size_mib === null)
    throw wrongInput(
      `${what}: invalid size ${shorten(given.size ?? null)}: expected a size such as 512m or 10g (a plain number is in MiB)`,
    );
  if (size_mib > limits.disk_mib)
    throw wrongInput(
      `${what}: size ${shorten(given.size)} is too large: the maximum is ${limits.disk_mib} MiB (1 PiB)`,
    );
  const mode = given.mode ?? 'rw';
  if (mode !== 'rw' && mode !== 'ro')
    throw wrongInput(`${what}: mode is ${shorten(mode)}: expected rw or ro`);
  return {
    size_mib,
    mode,
    name: newName(what, given.name),
    ...(adopt !== null && { adopt }),
    ...(params && { params }),
  };
}

export function readNic(given: Record<string, unknown>, index: number): NicRequest {
  const what = `nic ${index}`;
  only(what, given, Object.keys(nic_fields));
  const mac = textOrNull(`${what}: mac`, given.mac)?.toLowerCase() ?? null;
  const drawn = mac === null || mac === 'auto' || mac === 'generate';
  const wrong_mac = drawn ? null : checkMac(mac);
  if (wrong_mac !== null) throw wrongInput(`${what}: ${wrong_mac}`, invalidParameter('mac'));
  const network = textOrNull(`${what}: network`, given.network);
  const ips = readAddresses(what, given.ip, network !== null);
  const { mode, vlan, rate_in, rate_out } = given;
  const own = { mode, link: given.link ?? given.bridge, vlan, rate_in, rate_out };
  const set = Object.fromEntries(
    Object.entries(own).filter(([, value]) => value !== undefined && value !== null && value !== 'default'),
  );
  const connection = Object.keys(withoutRates(set));
  if (network !== null && connection.length > 0)
    throw wrongInput(
      `${what}: ${connection.join(' and ')} cannot be combined with network, which sets mode, link and vlan`,
    );
  return {
    mac: drawn ? null : mac,
    ips,
    ...(network !== null && given.ip === undefined && { default_ips: true }),
    network,
    name: newName(what, given.name),
    nicparams: { ...checkNicParams(set as Params), ...asOpError(() => parseFilterParams(given)) },
  };
}

/**
 * Parses one address, such as `10.0.0.5`, or several that are separated by `+`, such as `pool+2001:db8::5`.
 */
function readAddresses(what: string, value: unknown, in_network: boolean): readonly string[] {
  const ips = textOrNull(`${what}: ip`, value)?.toLowerCase().split('+') ?? [];
  for (const ip of ips) {
    if (isWish(ip) && in_network) continue;
    if (isWish(ip))
      throw wrongInput(
        `${what}: ip=${ip} needs a network; add network=NAME, or give an address`,
        invalidParameter('ip'),
      );
    if (ip === 'auto')
      throw wrongInput(
        `${what}: ip=auto only works for a new instance with --name-check whose name resolves; give an address instead`,
        invalidParameter('ip'),
      );
    const wrong = checkIp(ip);
    if (wrong !== null) throw wrongInput(`${what}: ${wrong}`, invalidParameter('ip'));
  }
  if (ips.length > limits.addresses_per_nic)
    throw wrongInput(`${what} has ${ips.length} addresses; the maximum is ${limits.addresses_per_nic}`);
  return ips;
}

/**
 * Returns the disks as they will be stored in the configuration. Their paths are determined before the disks
 * exist, so that an undo step can name them.
 * @param nodes The primary and the secondary node of mirrored disks, or null if the disks are not mirrored.
 */
export function planDisks(
  state: StateView,
  primary_node: string,
  template: string,
  instance: DiskHome,
  requests: readonly DiskRequest[],
  nodes: readonly string[] | null,
  uuid: () => string,
): readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[] {
  if (requests.length === 0) return [];
  const cluster = clusterOf(state);
  const inherited = fillDiskParams(cluster, groupOfNode(state, primary_node) ?? undefined, template);
  const given = requests.map(({ params }, index) => checkOwnParams(`disk ${index}`, template, params));
  const pools = given.map((params) => requestedPool(state, template, params));
  for (const pool of pools) if (pool) needPoolOnNodes(state, pool, nodes ?? [primary_node]);
  const own = given.map((params, at) => (pools[at] ? paramsInPool(pools[at], template, params) : params));
  const chosen = chooseVolumes(cluster, template, inherited, own, pools, instance.first);
  return requests.map((request, index) => {
    const volumes = chosen[index]!;
    const location = poolLocation(cluster, volumes);
    const field = poolOf(volumes)?.setting;
    if (field !== undefined && location === '' && pools[index] === undefined) {
      throw wrongInput(
        `the cluster has no ${field}; set it: skein cluster modify --${field.replaceAll('_', '-')} DIR`,
      );
    }
    const home = { location, sub_directory: instance.sub_directory, instance_name: instance.name };
    const { adopt, serial = '' } = request;
    const id = serial + uuid().slice(serial.length);
    if (adopt === undefined && templateOf(template).adoption === 'only')
      throw wrongInput(
        `disk template ${template} can only adopt existing devices; use --disk ${index}:adopt=/dev/disk/by-id/NAME`,
      );
    const params = paramsToStore(
      template,
      { ...own[index], ...(volumes !== template && { storage: 'lvm' }) },
      inherited,
    );
    needLevelForParams(cluster, params);
    const mirror = nodes && { nodes, epoch: 1, in_sync: [nodes[0]!], since: 1 };
    return {
      ...(mirror === null ? {} : { mirror }),
      uuid: id,
      name: request.name,
      dev_type: template,
      size: request.size_mib,
      mode: request.mode,
      ...(request.role && { role: request.role }),
      logical_id: templateOf(volumes).logicalId({
        ...home,
        ...(pools[index] && { location: pools[index].location }),
        uuid: id,
        index,
        ...(adopt && { adopt }),
        ...(params && { params }),
      }),
      ...(params && { params }),
      ...(usesDrbd(template) &&
        nodes &&
        planDrbdDisk(state, { uuid: id, index, nodes, volume_group: location, params: params ?? {} }, uuid)),
      iv_name: `disk/${index}`,
      instance: instance.uuid,
    };
  });
}

/** Returns a random MAC address that no NIC has and that is not in `drawn`, and adds it to `drawn`. */
export function drawMac(state: StateView, prefix: string, drawn: Set<string>, random: () => number): string {
  for (let attempt = 0; attempt < 1_000; attempt++) {
    const pairs = Array.from({ length: 3 }, () =>
      Math.floor(random() * 256)
        .toString(16)
        .padStart(2, '0'),
    );
    const mac = `${prefix}:${pairs.join(':')}`;
    if (drawn.has(mac) || state.find('instances', `mac ${mac}`).length > 0) continue;
    drawn.add(mac);
    return mac;
  }
  throw wrongInput(
    `no free MAC address under the prefix ${prefix}; set another: skein cluster modify --mac-prefix PREFIX`,
  );
}

export function eachFamily({ network, network6 }: Network): readonly string[] {
  return [...(network === null ? [] : ['pool4']), ...(network6 === null ? [] : ['pool6'])];
}

export function planNics(
  state: StateView,
  requests: readonly NicRequest[],
  drawn: Set<string>,
  draw: { uuid(): string; random(): number },
): readonly Nic[] {
  return requests.map(({ name, mac, ips, default_ips, network: ref, nicparams, slot }) => {
    const network = ref === null ? null : needNetwork(state, ref);
    const prefix = network?.mac_prefix ?? clusterOf(state).mac_prefix;
    const nic: Nic = {
      uuid: draw.uuid(),
      name,
      mac: mac ?? drawMac(state, prefix, drawn, () => draw.random()),
      ip: null,
      network: network?.uuid ?? null,
      nicparams,
      ...(slot !== undefined && { slot }),
    };
    const served = network !== null && (network.dhcp || network.vni !== undefined);
    return withAddresses(nic, default_ips && served ? eachFamily(network) : ips);
  });
}

/** Decides which instance a guest becomes, and names what it loses. This module does no I/O. */

import { withoutSmbiosUuid } from '../../src/config/hypervisors/smbios-uuid.ts';
import { limits } from '../../src/config/limits.ts';
import type { Params } from '../../src/config/model.ts';
import { counted } from '../../src/text/quantities.ts';
import type { InstanceAddOptions } from '../commands/instance/instance-add.ts';
import { parseIdentKeyValues } from '../options/key-values.ts';
import { type CreateOp, createOp } from '../ovf/create-op.ts';
import type { OvfNic } from '../ovf/descriptor.ts';
import { instanceName } from '../ovf/machine-settings.ts';
import { usageError } from '../runtime/exit-status.ts';
import { deviceWarnings, type MappedDevice, planDevices } from './device-map.ts';
import { max_disk_bytes } from './image-chain.ts';
import { hardwareLosses, keptParams } from './kept-hardware.ts';
import { ImportError, type SourceGuest } from './types.ts';

export interface GuestImportOptions extends InstanceAddOptions {
  readonly list?: boolean;
  readonly name?: string;
  readonly network?: readonly string[];
  readonly deviceMap?: readonly string[];
  readonly shutdown?: boolean;
  readonly confirmStopped?: boolean;
  readonly allowPath?: readonly string[];
  readonly testBoot?: boolean;
  readonly tempDir?: string;
}

export interface ClusterFacts {
  readonly networks: readonly string[];
  readonly feature_level: number;
}

export interface GuestPlan {
  readonly id: string;
  readonly guest: SourceGuest;
  readonly op: CreateOp & { readonly instance_name: string };
  /** For each NIC of the guest, the network or bridge that it will use, unless that is the default. */
  readonly targets: readonly unknown[];
  readonly devices: readonly MappedDevice[];
  readonly warnings: readonly string[];
}

/** The name of a VMware port group may contain blanks, commas and equals signs. */
export function networkMap({ network = [] }: GuestImportOptions): ReadonlyMap<string, string> {
  const pairs = network.flatMap((text) =>
    /^([^=,]+=[^=,]+,)+[^=,]+=[^=,]+$/.test(text) ? text.split(',') : text,
  );
  return new Map(
    pairs.map((pair) => {
      const [, from, to] = /^(.+)=([^=\s]+)$/.exec(pair.trim()) ?? [];
      if (to === undefined) throw usageError(`--network ${pair}: expected FROM=TO`, '--network vmbr0=br0');
      return [from!, to];
    }),
  );
}

/** The names under which `--network` can map a NIC, the most specific one first. */
export const networkNames = ({ network, vlan }: OvfNic): readonly string[] =>
  network === null ? [] : [...(vlan === undefined ? [] : [`${network}.${vlan}`]), network];

interface NicPlan {
  /** Null if the NIC is left out. */
  readonly params: Readonly<Record<string, unknown>> | null;
  readonly warning: string | null;
  readonly is_unmapped?: boolean;
}

function planNic(
  nic: OvfNic,
  at: number,
  given: object | undefined,
  target: string | undefined,
  networks: readonly string[],
): NicPlan {
  const { mac, vlan, trunks = [], network } = nic;
  if (nic.is_disconnected && given === undefined)
    return {
      params: null,
      warning: `NIC ${at} is left out, because it is disconnected; --net ${at}:link=BRIDGE keeps it`,
    };
  const own = { ...(mac !== undefined && { mac }), ...given };
  if ('network' in own) return { params: own, warning: null };
  const tags = [vlan === undefined ? '' : `.${vlan}`, ...trunks].join(':');
  const joined =
    'link' in own || 'mode' in own ? undefined : networks.find((name) => name === (target ?? network));
  if (joined !== undefined) {
    const notes = [
      ...(tags === '' ? [] : ["it uses that network's VLAN instead of its own"]),
      ...('ip' in own ? [] : [`it gets a free address, so give a static one with --net ${at}:ip=ADDRESS`]),
    ];
    return {
      params: { network: joined, ip: 'pool', ...own },
      warning: notes.length === 0 ? null : `NIC ${at} joins the network ${joined}: ${notes.join('; ')}`,
    };
  }
  const params = {
    ...(target !== undefined && { link: target }),
    ...(tags !== '' && { vlan: tags }),
    ...own,
  };
  if ('link' in params || 'mode' in params) return { params, warning: null };
  const instead = network === null ? '' : ` instead of "${network}"; see --network`;
  return { params, warning: `NIC ${at} uses the cluster's default link${instead}`, is_unmapped: true };
}

function planNics(
  nics: readonly OvfNic[],
  { networks }: ClusterFacts,
  options: GuestImportOptions,
): readonly NicPlan[] {
  if (!options.nics) return [];
  const given = (options.net ?? []).map((text) => parseIdentKeyValues(text, '--net'));
  const unknown = given.find(({ id }) => !/^\d+$/.test(id) || Number(id) >= nics.length);
  if (unknown !== undefined) throw new ImportError(`it has no NIC ${unknown.id}, which --net names`);
  const map = networkMap(options);
  const plans = nics.map((nic, at) => {
    const values = given.filter(({ id }) => Number(id) === at).map((each) => each.values);
    const [target] = networkNames(nic).flatMap((name) => map.get(name) ?? []);
    return planNic(nic, at, values.length > 0 ? Object.assign({}, ...values) : undefined, target, networks);
  });
  const unmapped = new Set(nics.filter((_, at) => plans[at]!.is_unmapped).map(({ network }) => network));
  if (options.start && unmapped.size > 1)
    throw new ImportError(
      `it would start with the separate networks ${[...unmapped].join(', ')} on one link`,
      '--network FROM=TO for each of them',
    );
  return plans;
}

export function planGuest(
  id: string,
  guest: SourceGuest,
  cluster: ClusterFacts,
  options: GuestImportOptions,
): GuestPlan {
  const { machine, content } = guest;
  const odd = content.disks.findIndex(({ size_bytes }) => !(size_bytes > 0 && size_bytes <= max_disk_bytes));
  if (odd >= 0) throw new ImportError(`disk ${odd} is empty, or larger than ${max_disk_bytes / 2 ** 40} TiB`);
  const is_host_name = /^(?=.{1,200}$)([a-z\d]([a-z\d-]*[a-z\d])?\.)+[a-z]+$/i.test(machine.name);
  const name = options.name ?? (is_host_name ? machine.name.toLowerCase() : instanceName(machine));
  const devices = planDevices(machine.passed_devices ?? [], options.deviceMap, cluster.feature_level);
  const skein_devices = devices.flatMap(({ request }) => request ?? []);
  const nics = planNics(machine.nics, cluster, options);
  const kept_nics = nics.flatMap(({ params }) => params ?? []);
  if (machine.disks.length > limits.disks_per_instance || kept_nics.length > limits.nics_per_instance)
    throw new ImportError(
      `it has ${counted(machine.disks.length, 'disk')} and ${counted(kept_nics.length, 'NIC')}, but an instance can have at most ${limits.disks_per_instance} and ${limits.nics_per_instance}`,
    );
  const opWith = (hvparams: Params): CreateOp =>
    createOp(name, machine, hvparams, { ...options, net: [], start: false });
  const { topology: _replaced, ...resized } = machine;
  const keeps_cpus = Number(opWith({}).beparams.vcpus) === machine.vcpus;
  const op = {
    ...opWith(keptParams(keeps_cpus ? machine : resized, cluster.feature_level)),
    instance_name: name,
    nics: kept_nics,
    ...(skein_devices.length > 0 && { skein_devices }),
  };
  const warnings = [
    ...hardwareLosses(options.nics ? machine : { ...machine, nics: [] }, op.hvparams, content),
    ...nics.flatMap(({ warning }) => warning ?? []),
    ...devices.flatMap(deviceWarnings),
    ...machine.left_out.map((what) => `not imported: ${what}`),
  ];
  const targets = nics.map(({ params }) => params?.['network'] ?? params?.['link']);
  return { id, guest, op, targets, devices, warnings };
}

/** The throw-away copy of `--test-boot`. It gets no devices, because it would change the data on them. */
export function testCopy({ op }: GuestPlan): GuestPlan['op'] {
  const [label = '', ...domain] = op.instance_name.split('.');
  const { skein_devices: _devices, ...rest } = op;
  return {
    ...rest,
    instance_name: [`${label.slice(0, 58)}-test`, ...domain].join('.'),
    skein_description: `A throw-away copy of ${op.instance_name} without a network.`,
    hvparams: withoutSmbiosUuid(op.hvparams),
    tags: [],
    nics: [],
    start: true,
  };
}

/**
 * Formats `skein instance info`. The most important facts come first, and the rest is grouped under headings.
 */

import { usesCloudInit } from '../../../src/config/instances/os-parameters.ts';
import type { Params } from '../../../src/config/model.ts';
import { mirrorText } from '../../../src/errors/released-messages.ts';
import { formatTime, type Row } from '../../output/fields.ts';
import {
  type Fact,
  isGiven,
  joined,
  labelled,
  list,
  parameters,
  record,
  section,
  size,
} from '../../output/sections.ts';
import { certificateFacts } from './instance-certificates.ts';

/** Plain descriptions of Ganeti's status values, which `instance list` shows. */
const states: Readonly<Record<string, string>> = {
  ADMIN_down: 'stopped',
  ADMIN_offline: 'stopped and marked offline',
  USER_down: 'shut down from inside the guest',
  ERROR_down: 'not running, but should be',
  ERROR_up: 'running, but should be stopped',
  ERROR_wrongnode: 'running on the wrong node',
  ERROR_nodedown: 'unknown: its node is unreachable',
  ERROR_nodeoffline: 'unknown: its node is marked offline',
};

function stateOf({ status, forthcoming, condition }: Row): unknown {
  if (forthcoming === true) return 'reserved, not created yet';
  const is_telling = condition === 'starting' || (condition === 'unresponsive' && status === 'running');
  const words = is_telling ? condition : states[String(status)];
  return words === undefined ? status : `${words} (${status})`;
}

/** Returns the configured amount, followed by the current amount if that differs. */
const withCurrent = (configured: string, current: string): string =>
  current === '' || current === configured ? configured : `${configured} (currently ${current})`;

const balloon_states: Readonly<Record<string, string>> = {
  working: 'automatic',
  booting: "waiting for the guest's balloon driver",
  testing: "testing the guest's balloon driver",
  'no-driver': 'not possible: the guest has no balloon driver',
  'not-following': 'not possible: the guest does not return memory',
  manual: 'suspended: the size was set with --runtime-memory',
  fixed: 'not used for this instance',
};

function ballooning({ balloon, balloon_target, oper_ram }: Row): string {
  const text = balloon_states[String(balloon)] ?? '';
  return text === '' || balloon_target === oper_ram ? text : `${text} (target: ${size(balloon_target)})`;
}

const passedDevice = ({ pool, address }: Row): string =>
  `pool ${pool}${address ? `, tied to ${address}` : ''}`;

function devicesInUse({ devices, oper_devices }: Row): string {
  if (!Array.isArray(oper_devices)) return '';
  const poolsOf = (some: unknown): string =>
    list(some)
      .map((one) => record(one).pool)
      .join();
  const held = joined(oper_devices.map((one) => String(record(one).address)));
  return poolsOf(devices) === poolsOf(oper_devices)
    ? held
    : `${held || 'none'} (the change takes effect at the next start)`;
}

function summary(row: Row): readonly Fact[] {
  const { maxmem, minmem, vcpus } = record(row.beparams);
  const memory = minmem === maxmem ? size(maxmem) : `${size(minmem)} to ${size(maxmem)}`;
  const group = row['pnode.group'];
  return [
    ['Project', row.project],
    ['Description', row.description && String(row.description).trimEnd().split(/\r?\n/)],
    ['State', stateOf(row)],
    ['Node', isGiven(group) ? `${row.pnode} (group ${group})` : row.pnode],
    ['Unreachable since', isGiven(row.unknown_since) ? formatTime(row.unknown_since) : ''],
    ['Returns to node', row.home],
    ['Memory', withCurrent(memory, row.oper_ram ? size(row.oper_ram) : '')],
    ['Ballooning', ballooning(row)],
    ['CPUs', withCurrent(String(vcpus ?? ''), String(row.oper_vcpus || ''))],
    ['Addresses', joined(list(row.addresses)) || 'none assigned'],
    ['Guest addresses', joined(list(row.guest_addresses ?? row.boot_addresses))],
    ...list(row.devices).map((device, at): Fact => [`Device ${at}`, passedDevice(record(device))]),
    ['Devices in use', devicesInUse(row)],
    ['OS', row.os],
    ['Tags', joined(list(row.tags))],
  ];
}

const assignments = (params: readonly (readonly [string, unknown])[]): string =>
  joined(params.map(([key, value]) => `${key}=${value}`));

const state_labels: Readonly<Record<string, string>> = {
  uefi: 'UEFI variables',
  secure_boot: 'Secure Boot variables',
  tpm: 'TPM state',
};

function stateDisk({ role, name, path, in_use }: Row): readonly Fact[] {
  return [
    [
      state_labels[String(role)] ?? 'State disk',
      joined([labelled('name', name), in_use ? '' : 'not in use']),
    ],
    ['  Path', path],
  ];
}

const space_texts: Readonly<Record<string, string>> = {
  discards: 'when the guest trims or writes zeros',
  zeros: 'when the guest writes zeros, but not when it trims',
  nothing: 'no',
};

function diskAccess(row: Row, uuid: unknown): string {
  const disk = list(record(row.oper_hardware).disks)
    .map(record)
    .find((each) => each.uuid === uuid);
  if (disk === undefined) return '';
  return joined([
    disk.direct ? 'direct' : "through the host's cache",
    `aio=${disk.aio}`,
    disk.discard ? 'discard=unmap' : '',
  ]);
}

function generationId({ generation_id, oper_hardware }: Row): unknown {
  const is_pending =
    generation_id && oper_hardware && !list(record(oper_hardware).features).includes('vmgenid');
  return is_pending ? `${generation_id} (from the next start)` : generation_id;
}

function hardware(row: Row): readonly Fact[] {
  const running = record(row.oper_hardware);
  const configured = String(record(row.hvparams).hardware_profile ?? '');
  return [
    ['Hardware profile', configured && withCurrent(configured, String(running.profile ?? ''))],
    ['Machine type', running.machine],
    ['Features', joined(list(running.features))],
    ['Queues per NIC', running.nic_queues],
    ['I/O threads', running.io_threads],
    ['Warning', running.warning],
  ];
}

function disks(row: Row): readonly Fact[] {
  const each = list(row['disk.sizes']).flatMap((mib, at): readonly Fact[] => {
    const of = (field: string): unknown => list(row[`disk.${field}`])[at];
    const own = Object.entries(record(of('custom_params')));
    const inherited = Object.entries(record(of('params'))).filter(
      ([key]) => !own.some(([name]) => name === key),
    );
    return [
      [
        `Disk ${at}`,
        joined([size(mib), of('modes') === 'ro' ? 'read-only' : '', labelled('name', of('names'))]),
      ],
      ['  Pool', of('pools')],
      ['  Path', of('paths')],
      ['  UUID', of('uuids')],
      ['  Access', diskAccess(row, of('uuids'))],
      ['  Write path', of('write_paths')],
      ['  Frees space', space_texts[String(of('space_freed_by'))]],
      ['  Parameters', assignments(own)],
      ['  Inherited', assignments(inherited)],
    ];
  });
  // The field `mirror` describes the state of disk replication. It keeps the wording of earlier releases,
  // because scripts read it, so `mirrorText` rewords it for display.
  const replication = mirrorText(String(row.mirror ?? ''));
  return [
    ['Template', row.disk_template],
    ['Secondary node', joined(list(row.snodes))],
    ['Replication', replication],
    ['Last compared', row.replicas_compared ? formatTime(row.replicas_compared) : null],
    ['Comparison', row.comparison_problem],
    ['Kept replicas', joined(list(row.kept_replicas))],
    ...each,
    ...list(row.state_disks).map(record).flatMap(stateDisk),
  ];
}

function nics(row: Row): readonly Fact[] {
  return list(row['nic.macs']).flatMap((mac, at): readonly Fact[] => {
    const of = (field: string): unknown => list(row[`nic.${field}`])[at];
    const link = [labelled('link', of('links')), labelled('VLAN', of('vlans'))];
    return [
      [`NIC ${at}`, joined([mac, labelled('mode', of('modes')), ...link, labelled('name', of('names'))])],
      ['  Network', of('networks.names')],
      ['  Addresses', String(of('addresses') ?? '').replaceAll('+', ', ')],
      ['  Rate limits', joined([labelled('in', of('rates_in')), labelled('out', of('rates_out'))])],
      ['  Security groups', joined(list(of('firewalls')))],
      ['  Missing groups', joined(list(of('missing_firewalls')))],
      ['  Source check', of('source_checks') ? 'yes' : null],
      ['  Extra sources', joined(list(of('extra_sources')))],
      ['  Connection limit', list(of('firewalls')).length > 0 ? of('max_connections') : null],
      ['  UUID', of('uuids')],
    ];
  });
}

const slot_names: Readonly<Record<string, string>> = {
  pci: 'PCI slot',
  pcie: 'PCI slot',
  bridge: 'PCI bridge slot',
  scsi: 'SCSI ID',
  sata: 'SATA port',
  ahci: 'SATA port',
  ide: 'IDE position',
};

function machine(row: Row): readonly Fact[] {
  const { system_uuid, chipset, cloud_init_id, disks, nics } = record(row.machine);
  const has_seed = usesCloudInit(record(row.osparams) as Params);
  const slotOf = ({ bus, slot }: Row): string =>
    bus ? `${slot_names[String(bus)] ?? bus} ${slot ?? 'not known yet'}` : '';
  return [
    ['System UUID', system_uuid],
    ['Chipset', chipset],
    ['cloud-init ID', has_seed ? cloud_init_id : null],
    ...list(disks)
      .map(record)
      .map(
        (disk, at): Fact => [`Disk ${at}`, joined([labelled('serial number', disk.serial), slotOf(disk)])],
      ),
    ...list(nics)
      .map(record)
      .map((nic, at): Fact => [`NIC ${at}`, joined([nic.mac, has_seed ? nic.name : '', slotOf(nic)])]),
  ];
}

export function instanceInfoLines(row: Row): readonly string[] {
  const { maxmem: _max, minmem: _min, vcpus: _vcpus, ...backend } = record(row.beparams);
  return [
    ...section(`Instance ${row.name}`, summary(row)),
    ...section('Storage', disks(row)),
    ...section('Network', nics(row)),
    ...section('Machine that the guest sees', machine(row)),
    ...section('Secure Boot certificates', certificateFacts(row)),
    ...section('Hypervisor', [
      ['Type', row.hypervisor],
      ['Accelerator', row.accelerator],
      ['Exclusive CPUs', row.exclusive_cpus],
      ['NUMA node', joined(list(row.numa_nodes).map(String))],
      ['CPU model', row.oper_cpu_type],
      ...hardware(row),
      ['Console port', row.network_port],
    ]),
    // Show only the parameters set on this instance. KVM has about sixty, and all of them would scroll the
    // summary off the screen.
    ...section(
      'Hypervisor parameters (set on this instance; --json shows all)',
      parameters(row.custom_hvparams),
    ),
    ...section('Backend parameters', parameters(backend)),
    ...section('OS parameters', parameters({ ...record(row.osparams), ...record(row.osparams_private) })),
    ...section('Record', [
      ['UUID', row.uuid],
      ['Generation ID', generationId(row)],
      ['Created', formatTime(row.ctime)],
      ['Modified', formatTime(row.mtime)],
    ]),
  ].slice(1);
}

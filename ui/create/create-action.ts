/** Turns the form for a new instance into its job and its equivalent command. */

import { hasDisks } from '../../src/config/disk-templates.ts';
import { windows_hvparams } from '../../src/config/hypervisors/windows-guest.ts';
import { catalogName, isReleaseName } from '../../src/config/images/named-images.ts';
import { cloud_init_params, os_image_param, os_iso_param } from '../../src/config/instances/os-parameters.ts';
import { type Action, keyValues, positional, sizeArgument } from '../actions/action.ts';
import type { DeviceRequest } from '../devices/actions.ts';
import { user_data_option } from '../instances/settings/cloud-init.ts';
import type { MachineParams } from '../instances/settings/machine.ts';
import { type FilterSettings, nicParams } from '../instances/settings/nic-settings.ts';

export type SourceKind = 'image' | 'iso' | 'os';

export interface NewInstance {
  readonly name: string;
  readonly project?: string;
  readonly kind: SourceKind;
  /** The name of the image, ISO or OS definition. An image such as `debian/13` is downloaded first. */
  readonly source: string;
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly disk_mib: number;
  /** Empty for the default of the cluster. */
  readonly template: string;
  readonly pool?: string;
  /** Empty if the cluster should choose. */
  readonly node: string;
  /** The secondary node. Replicated disks need it if `node` is given. */
  readonly secondary?: string;
  /** Empty for the default link, and null for no network interface. */
  readonly network: string | null;
  readonly ip?: string;
  readonly filter?: FilterSettings;
  readonly device?: DeviceRequest;
  readonly ssh_keys: readonly string[];
  readonly dns?: string;
  readonly user_data?: string;
  readonly description?: string;
  readonly windows?: boolean;
  readonly machine?: MachineParams;
  readonly tags: readonly string[];
  /** Whether an installer gets a USB tablet, with which the guest's pointer follows the user's. */
  readonly tablet: boolean;
  readonly start: boolean;
  readonly ignores_policy?: boolean;
}

/** The options of the command, and the parameters of the opcode that they stand for. */
type Part = readonly [options: readonly string[], params: object];

function sourcePart({ kind, source, ssh_keys, dns, user_data }: NewInstance): Part {
  if (kind === 'os') return [['-o', source], { os_type: source }];
  if (kind === 'iso') return [['--iso', source], { no_install: true, osparams: { [os_iso_param]: source } }];
  const keys = ssh_keys.length > 0 ? { [cloud_init_params.ssh_keys]: ssh_keys.join('\n') } : null;
  return [
    [
      '--image',
      source,
      ...(keys ? ['-O', keyValues(keys)] : []),
      ...(dns ? ['--dns', dns] : []),
      ...(user_data ? user_data_option : []),
    ],
    {
      osparams: {
        [os_image_param]: catalogName(source),
        [cloud_init_params.enabled]: 'yes',
        ...keys,
        ...(dns && { [cloud_init_params.dns]: dns }),
      },
      ...(user_data && { osparams_private: { [cloud_init_params.user_data]: user_data } }),
    },
  ];
}

const hypervisorOption = (hvparams: MachineParams): readonly string[] =>
  Object.keys(hvparams).length > 0 ? ['-H', keyValues(hvparams)] : [];

function machinePart({ kind, tablet, windows, machine = {} }: NewInstance): Part {
  if (windows)
    return [
      ['--guest', 'windows', ...hypervisorOption(machine)],
      { hypervisor: 'kvm', hvparams: { ...windows_hvparams, ...machine } },
    ];
  // `--iso` opens a VNC port unless its address is given as empty. The web interface needs no port.
  const installer = kind === 'iso' && { ...(tablet && { usb_mouse: 'tablet' }), vnc_bind_address: '' };
  const hvparams = { ...(tablet && installer), ...machine };
  return [
    hypervisorOption({ ...installer, ...machine }),
    Object.keys(hvparams).length > 0 ? { hvparams } : {},
  ];
}

function networkPart({ network, ip = '', filter }: NewInstance): Part {
  if (network === null) return [['--no-nics'], { nics: [] }];
  const nic = nicParams(network, { ip, ...filter });
  return [Object.keys(nic).length > 0 ? ['--net', `0:${keyValues(nic)}`] : [], { nics: [nic] }];
}

function nodePart({ node, secondary }: NewInstance): Part {
  if (secondary) return [['-n', `${node}:${secondary}`], { pnode: node, snode: secondary }];
  return node ? [['-n', node], { pnode: node }] : [[], {}];
}

export function createAction(form: NewInstance): Action {
  const { name, project, vcpus, memory_mib, disk_mib, template, pool, device, description, tags, start } =
    form;
  const nothing: Part = [[], {}];
  const parts: readonly Part[] = [
    project ? [['--project', project], { project }] : nothing,
    sourcePart(form),
    template ? [['-t', template], { disk_template: template }] : nothing,
    !template || hasDisks(template)
      ? [
          ['-s', sizeArgument(disk_mib), ...(pool ? ['--pool', pool] : [])],
          { disks: [{ size: disk_mib, ...(pool && { pool }) }] },
        ]
      : [[], { disks: [] }],
    [
      ['-B', keyValues({ memory: sizeArgument(memory_mib), vcpus })],
      { beparams: { memory: memory_mib, vcpus } },
    ],
    machinePart(form),
    networkPart(form),
    device ? [['--device', keyValues({ ...device })], { skein_devices: [device] }] : nothing,
    nodePart(form),
    description ? [['--description', description], { skein_description: description }] : nothing,
    tags.length > 0 ? [['--tags', tags.join(',')], { tags }] : nothing,
    form.ignores_policy ? [['--ignore-ipolicy'], { ignore_ipolicy: true }] : nothing,
    [start ? [] : ['--no-start'], { start }],
  ];
  const op = { OP_ID: 'OP_INSTANCE_CREATE', mode: 'create', instance_name: name };
  const download = { OP_ID: 'OP_IMAGE_ADD', image_name: catalogName(form.source), source: form.source };
  const before = form.kind === 'image' && isReleaseName(form.source) ? [download] : [];
  return {
    title: `Create ${name}`,
    verb: 'Create',
    commands: [['instance', 'add', ...parts.flatMap(([options]) => options), ...positional(name)]],
    jobs: [[...before, Object.assign(op, ...parts.map(([, params]) => params))]],
  };
}

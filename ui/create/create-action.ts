/** Turns the form for a new instance into its job and its command. Pure. */
import { hasDisks } from '../../src/config/disk-templates.ts';
import { cloud_init_params, os_image_param, os_iso_param } from '../../src/config/instances/os-parameters.ts';
import { type Action, keyValues, positional, sizeArgument } from '../actions/action.ts';
import { nicParams } from '../instances/hardware-actions.ts';

export type SourceKind = 'image' | 'iso' | 'os';

export interface NewInstance {
  readonly name: string;
  readonly kind: SourceKind;
  /** The name of the image, ISO or OS definition. */
  readonly source: string;
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly disk_mib: number;
  /** Empty for the default of the cluster. */
  readonly template: string;
  /** Empty if the cluster should choose. */
  readonly node: string;
  /** Empty for the default link, and null for no network interface. */
  readonly network: string | null;
  readonly ssh_keys: readonly string[];
  readonly tags: readonly string[];
  /** Whether an installer gets a USB tablet, with which the guest's pointer follows the user's. */
  readonly tablet: boolean;
  readonly start: boolean;
}

/** The options of the command, and the parameters of the opcode that they stand for. */
type Part = readonly [options: readonly string[], params: object];

function sourcePart({ kind, source, ssh_keys }: NewInstance): Part {
  if (kind === 'os') return [['-o', source], { os_type: source }];
  if (kind === 'iso') return [['--iso', source], { no_install: true, osparams: { [os_iso_param]: source } }];
  const keys = ssh_keys.length > 0 ? { [cloud_init_params.ssh_keys]: ssh_keys.join('\n') } : null;
  return [
    ['--image', source, ...(keys ? ['-O', keyValues(keys)] : [])],
    { osparams: { [os_image_param]: source, [cloud_init_params.enabled]: 'yes', ...keys } },
  ];
}

/** `--iso` opens a VNC port unless its address is given as empty. The web interface needs no port. */
function installerPart({ kind, tablet }: NewInstance): Part {
  if (kind !== 'iso') return [[], {}];
  const hvparams = { ...(tablet && { usb_mouse: 'tablet' }), vnc_bind_address: '' };
  return [['-H', keyValues(hvparams)], tablet ? { hvparams } : {}];
}

function networkPart(network: string | null): Part {
  if (network === null) return [['--no-nics'], { nics: [] }];
  return [network ? ['--net', `0:${keyValues(nicParams(network))}`] : [], { nics: [nicParams(network)] }];
}

export function createAction(form: NewInstance): Action {
  const { name, vcpus, memory_mib, disk_mib, template, node, tags, start } = form;
  const nothing: Part = [[], {}];
  const parts: readonly Part[] = [
    sourcePart(form),
    template ? [['-t', template], { disk_template: template }] : nothing,
    !template || hasDisks(template)
      ? [['-s', sizeArgument(disk_mib)], { disks: [{ size: disk_mib }] }]
      : [[], { disks: [] }],
    [
      ['-B', keyValues({ memory: sizeArgument(memory_mib), vcpus })],
      { beparams: { memory: memory_mib, vcpus } },
    ],
    installerPart(form),
    networkPart(form.network),
    node ? [['-n', node], { pnode: node }] : nothing,
    tags.length > 0 ? [['--tags', tags.join(',')], { tags }] : nothing,
    [start ? [] : ['--no-start'], { start }],
  ];
  const op = { OP_ID: 'OP_INSTANCE_CREATE', mode: 'create', instance_name: name };
  return {
    title: `Create ${name}`,
    verb: 'Create',
    commands: [['instance', 'add', ...parts.flatMap(([options]) => options), ...positional(name)]],
    jobs: [[Object.assign(op, ...parts.map(([, params]) => params))]],
  };
}

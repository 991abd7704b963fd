/**
 * The options that the `gnt-*` programs accept in addition to those of `skein`. Most of them set the same
 * opcode parameter as in Ganeti. The opcode then accepts or rejects that parameter, as it does for any other
 * client.
 */

import { type Command, Option } from 'commander';
import {
  parseHypervisorParams,
  parseIdentKeyValues,
  parseKeyValues,
  parseWhole,
  parseYesNo,
} from '../options/key-values.ts';
import { diskParams, parseBackendParams } from '../options/param-types.ts';
import { CliError } from '../runtime/exit-status.ts';
import type { GanetiNoun } from './nouns.ts';

/**
 * What an option does. It sets an opcode parameter, or has no effect because Skein already behaves that way
 * (`nothing`), or is refused with a reason.
 */
type Effect =
  | {
      readonly param: string;
      readonly read: (text: string, option: string, before: unknown) => unknown;
      /** Returns further opcode parameters that are derived from the same option value. */
      readonly more?: (text: string, option: string) => object;
    }
  | 'nothing'
  | { readonly refused: string; readonly next: string };
type Effects = Readonly<Record<string, Effect>>;

const text = (param: string): Effect => ({ param, read: (value) => value });
const whole = (param: string): Effect => ({ param, read: (value, option) => parseWhole(value, option) });
const yesNo = (param: string): Effect => ({ param, read: parseYesNo });
const pairs = (param: string): Effect => ({ param, read: parseKeyValues });
const list = (param: string): Effect => ({
  param,
  read: (value) => value.split(',').filter((word) => word !== ''),
});
/** An option with UID ranges such as `4000-4019,4100`, which are parsed into [first, last] pairs. */
const uids = (param: string): Effect => ({
  param,
  read: (value, option) =>
    (value.match(/[^, ]+/g) ?? []).map((range) => {
      const ends = range.split('-').map((end) => parseWhole(end, option));
      return ends.length === 1 ? [...ends, ...ends] : ends;
    }),
});
/**
 * An option with values such as `kvm:key=value`, or `plain/xenvg:key=value` for a named object of that kind.
 * It may be repeated, and the values are merged.
 */
const sets = (param: string): Effect => ({
  param,
  read: (value, option, before) => {
    const { id, values } = parseIdentKeyValues(value, option);
    const [kind = '', ...name] = id.split('/');
    const had = before as Readonly<Record<string, object>> | undefined;
    return {
      ...had,
      [kind]: { ...had?.[kind], ...(name.length === 0 ? values : { [name.join('/')]: values }) },
    };
  },
});
const flag = (param: string, value = true): Effect => ({ param, read: () => value });
const refused = (why: string, next: string): Effect => ({ refused: why, next });

const allocator: Effects = { '-I, --iallocator <name>': text('iallocator') };
const states: Effects = {
  '--hypervisor-state <state>': sets('hv_state'),
  '--disk-state <state>': sets('disk_state'),
};
const create: Effects = {
  ...allocator,
  '--ip-check': flag('ip_check'),
  '--name-check': flag('name_check'),
  // These two options have no effect, because skipping the checks has been the default since Ganeti 3.1.
  '--no-ip-check': 'nothing',
  '--no-name-check': 'nothing',
  '--opportunistic-locking': flag('opportunistic_locking'),
  '--forthcoming': flag('forthcoming'),
  '--commit': flag('commit'),
  '-c, --communication <yes|no>': yesNo('instance_communication'),
  '--helper-startup-timeout <seconds>': whole('helper_startup_timeout'),
  '--helper-shutdown-timeout <seconds>': whole('helper_shutdown_timeout'),
};
/** The options that `gnt-cluster init` and `gnt-cluster modify` share. */
const cluster_settings: Effects = {
  ...states,
  '--vg-name <vg>': text('vg_name'),
  '--maintain-node-health <yes|no>': yesNo('maintain_node_health'),
  '--uid-pool <uids>': uids('uid_pool'),
  '--drbd-usermode-helper <path>': text('drbd_helper'),
  '-I, --default-iallocator <name>': text('default_iallocator'),
  '--default-iallocator-params <params>': pairs('default_iallocator_params'),
  '--prealloc-wipe-disks <yes|no>': yesNo('prealloc_wipe_disks'),
  '--install-image <path>': text('install_image'),
  '--zeroing-image <path>': text('zeroing_image'),
  '--compression-tools <list>': list('compression_tools'),
};

const own_keys = refused(
  'there are no shared certificates to renew: each node has its own key',
  'to replace a node’s key, remove the node and add it again (gnt-node remove, gnt-node add)',
);

/** The additional options, keyed by program, then by command, and then by the option's flags. */
const effects: Partial<Record<GanetiNoun, Readonly<Record<string, Effects>>>> = {
  backup: {
    export: {
      '--transport-compression <how>': text('compress'),
      '--remove-instance': flag('remove_instance'),
      '--ignore-remove-failures': flag('ignore_remove_failures'),
      '--zero-free-space': flag('zero_free_space'),
      '--zeroing-timeout-fixed <seconds>': whole('zeroing_timeout_fixed'),
      '--zeroing-timeout-per-mib <seconds>': { param: 'zeroing_timeout_per_mib', read: Number },
    },
    import: {
      ...create,
      '--file-storage-dir <dir>': text('file_storage_dir'),
      '--file-driver <driver>': text('file_driver'),
      '-H, --hypervisor-parameters <params>': {
        param: 'hvparams',
        read: (value, option) => parseHypervisorParams(value, option).values,
        more: (value, option) => ({ hypervisor: parseHypervisorParams(value, option).hypervisor }),
      },
      '--no-wait-for-sync': flag('wait_for_sync', false),
      '--identify-defaults': flag('identify_defaults'),
      '--compress <how>': text('compress'),
    },
  },
  cluster: {
    'redist-conf': { '--yes-do-it': 'nothing' },
    'master-failover': { '--ignore-offline-nodes <nodes>': 'nothing' },
    'verify-disks': { '--no-strict': flag('is_strict', false) },
    info: { '--roman': 'nothing' },
    'renew-crypto': {
      ...Object.fromEntries(
        ['--new-spice-certificate', '--spice-certificate <file>', '--spice-ca-certificate <file>'].map(
          (option) => [
            option,
            refused(
              'Skein does not create or store SPICE certificates',
              'put spice.pem and spice-ca.pem into the data directory, then gnt-cluster copyfile',
            ),
          ],
        ),
      ),
      ...Object.fromEntries(
        [
          '--new-cluster-certificate',
          '--new-confd-hmac-key',
          '--new-node-certificates',
          '--new-ssh-keys',
        ].map((option) => [option, own_keys]),
      ),
      ...Object.fromEntries(
        ['--no-ssh-key-check', '-v, --verbose', '--ssh-key-bits <n>', '--ssh-key-type <type>'].map(
          (option) => [option, 'nothing' as const],
        ),
      ),
    },
    upgrade: { '--resume': 'nothing' },
    init: {
      ...cluster_settings,
      '-B, --backend-parameters <params>': { param: 'beparams', read: (value) => parseBackendParams(value) },
      '-m, --mac-prefix <prefix>': text('mac_prefix'),
      '--node-parameters <params>': pairs('ndparams'),
      '--use-external-mip-script <yes|no>': yesNo('use_external_mip_script'),
      '-D, --disk-parameters <params>': {
        param: 'diskparams',
        read: (value, _option, before) => ({ ...(before as object), ...diskParams([value]) }),
      },
      '--gluster-storage-dir <dir>': text('gluster_storage_dir'),
      '--user-shutdown <yes|no>': yesNo('enabled_user_shutdown'),
      '--no-etc-hosts': 'nothing',
      '--no-ssh-init': 'nothing',
      '--ssh-key-bits <n>': 'nothing',
      '--ssh-key-type <type>': 'nothing',
      '--primary-ip-version <4|6>': 'nothing',
      ...Object.fromEntries(
        ['cpu-count', 'disk-count', 'disk-size', 'mem-size', 'nic-count'].map((name) => [
          `--specs-${name} <bounds>`,
          refused('this option is obsolete in Ganeti and not supported', '--ipolicy-bounds-specs'),
        ]),
      ),
    },
    modify: {
      ...cluster_settings,
      '--max-tracked-jobs <n>': whole('max_tracked_jobs'),
      '--instance-communication-network <name>': text('instance_communication_network'),
      '--add-uids <uids>': uids('add_uids'),
      '--remove-uids <uids>': uids('remove_uids'),
      '--reserved-lvs <list>': list('reserved_lvs'),
      '--modify-etc-hosts <yes|no>': yesNo('modify_etc_hosts'),
    },
    verify: {
      '--debug-simulate-errors': flag('debug_simulate_errors'),
      '-g, --node-group <group>': text('group_name'),
      '--verify-ssh-clutter': flag('verify_clutter'),
    },
  },
  debug: { 'submit-job': { '-v, --verbose': 'nothing', '--timing-stats': 'nothing' } },
  group: {
    add: states,
    modify: states,
    evacuate: allocator,
  },
  instance: {
    add: create,
    failover: { ...allocator, '--cleanup': flag('cleanup') },
    info: { '--roman': 'nothing' },
    migrate: {
      ...allocator,
      '--ignore-hvversions': flag('ignore_hvversions'),
      '--no-runtime-changes': flag('allow_runtime_changes', false),
    },
    modify: {
      '-c, --communication <yes|no>': yesNo('instance_communication'),
      '-e, --ext-params <params>': pairs('ext_params'),
      '--file-driver <driver>': text('file_driver'),
    },
    reboot: { '--ignore-secondaries': flag('ignore_secondaries') },
    reinstall: {
      '--select-os': refused('interactive OS selection is not supported', 'gnt-os list, and -o OS'),
    },
    rename: { '-f, --force': 'nothing', '--no-name-check': 'nothing', '--no-ip-check': 'nothing' },
    'replace-disks': {
      '-p, --on-primary': { param: 'mode', read: () => 'replace_on_primary' },
      '--disks <list>': { param: 'disks', read: (value) => value.split(',').map(Number) },
      '--ignore-ipolicy': flag('ignore_ipolicy'),
    },
  },
  job: {
    cancel: {
      '--kill': flag('kill'),
      '--yes-do-it': flag('confirmed'),
      '--ya-rly': flag('confirmed'),
    },
  },
  node: {
    add: {
      '--no-ssh-key-check': 'nothing',
      '--force-join': 'nothing',
      '--no-node-setup': 'nothing',
      '-v, --verbose': 'nothing',
      ...states,
    },
    evacuate: { ...allocator, '--ignore-soft-errors': flag('ignore_soft_errors') },
    failover: allocator,
    migrate: { ...allocator, '--no-runtime-changes': flag('allow_runtime_changes', false) },
    modify: states,
    power: { '--auto-promote': 'nothing' },
  },
};

/**
 * Short names of options that only the `gnt-*` programs offer, because `skein` uses these letters for its
 * global options.
 */
const short_names: Readonly<Record<string, string>> = { '--nic-parameters': '-N' };

/** Adds those of Ganeti's options that the command does not already have. */
export function addGanetiOptions(command: Command, noun: GanetiNoun): void {
  command.on('option:submit', () => command.setOptionValue('sayJobId', true));
  for (const option of command.options) {
    const short = short_names[option.long ?? ''];
    if (short !== undefined) option.short = short;
  }
  for (const [flags, effect] of Object.entries(effects[noun]?.[command.name()] ?? {})) {
    const option = new Option(flags).hideHelp();
    if (command.options.some(({ long, short }) => long === option.long || (short && short === option.short)))
      continue;
    command.addOption(option);
    command.on(`option:${option.name()}`, (value: string | null) => {
      if (effect === 'nothing') return;
      if ('refused' in effect)
        throw new CliError(`${command.name()} ${option.long}: ${effect.refused}`, effect.next);
      const before = command.getOptionValue('params') as Readonly<Record<string, unknown>> | undefined;
      const given = effect.read(value ?? '', option.long ?? flags, before?.[effect.param]);
      const more = effect.more?.(value ?? '', option.long ?? flags);
      command.setOptionValue('params', { ...before, ...more, [effect.param]: given });
    });
  }
}

/** The settings of a cluster that `skein setup` creates. `cluster init` keeps Ganeti's defaults instead. */
import { resolve } from 'node:path';
import { setup_templates, templateOf, usesDrbd } from '../../../src/config/disk-templates.ts';
import { hypervisorHas } from '../../../src/config/hypervisors/index.ts';
import { newest_profile } from '../../../src/config/hypervisors/kvm-profile.ts';
import type { IPolicy } from '../../../src/config/model.ts';
import { default_host_settings } from '../../../src/node/base/api/api-data.ts';
import { canonicalDir } from '../../lab/layout.ts';
import { type LabRecord, loadRecord } from '../../lab/record.ts';
import { initParams } from '../../lab/settings.ts';
import { usageError } from '../../runtime/exit-status.ts';
import { defaultInitSettings, type InitSettings, initSettings } from '../cluster/init-settings.ts';
import { parametersOf } from '../cluster/parameter-options.ts';
import type { SetupOptions, Survey } from './setup-options.ts';

const gib = 1024;
const tib = 1024 * gib;

const beparams = { minmem: 2 * gib, maxmem: 2 * gib, vcpus: 2 };
const qemu_params = { use_guest_agent: true, disk_discard: 'unmap', hardware_profile: newest_profile };

const ipolicy: Partial<IPolicy> = {
  minmax: [
    {
      min: {
        'memory-size': 32,
        'cpu-count': 1,
        'disk-count': 0,
        'disk-size': 1,
        'nic-count': 0,
        'spindle-use': 0,
      },
      max: {
        'memory-size': 4 * tib,
        'cpu-count': 255,
        'disk-count': 16,
        'disk-size': 64 * tib,
        'nic-count': 8,
        'spindle-use': 12,
      },
    },
  ],
  std: {
    'memory-size': beparams.maxmem,
    'cpu-count': beparams.vcpus,
    'disk-count': 1,
    'disk-size': 20 * gib,
    'nic-count': 1,
    'spindle-use': 1,
  },
  // Ganeti's ratio assumes hard disks, and allows only 32 guests on a node.
  'spindle-ratio': 1024,
};

/** Returns the lab (a test cluster on one machine) that the agent belongs to, or null on a real host. */
export function labOf({ data_dir }: Survey): LabRecord | null {
  const record = loadRecord(resolve(data_dir, '../..'));
  return record?.nodes.some((node) => node.data_dir === data_dir) ? record : null;
}

/** @throws CliError if the directory is relative, or is outside the lab */
export function checkDirectory(directory: string, lab: LabRecord | null): void {
  if (!directory.startsWith('/') || directory.split('/').includes('..'))
    throw usageError(`"${directory}" is not an absolute path`, 'a path that begins with / and has no ".."');
  if (lab !== null && !canonicalDir(directory).startsWith(`${lab.dir}/`))
    throw usageError(`${directory} is outside the lab`, `a directory below ${lab.dir}`);
}

/**
 * Returns the settings that depend on the host: its bridge, and in a lab the lab's directories and guests.
 */
export function hostSettings(survey: Survey, primary_ip: string | undefined): InitSettings {
  const usual = defaultInitSettings();
  const lab = labOf(survey);
  if (lab !== null) return { ...initParams(lab), master_ip: '', master_netmask: usual.master_netmask };
  const bridges = survey.links.filter(({ kind }) => kind === 'bridge');
  const bridge =
    bridges.find(({ name }) => name === default_host_settings.bridge) ??
    bridges.find(({ addresses }) => addresses.some(({ ip }) => ip === primary_ip));
  return bridge ? { ...usual, nicparams: { ...usual.nicparams, link: bridge.name } } : usual;
}

/** Returns the cluster parameters that the options ask for. */
export function requestedParameters(options: SetupOptions): ReturnType<typeof parametersOf> {
  const parameters = parametersOf(options, 'init');
  if (options.bridge === undefined) return parameters;
  return {
    ...parameters,
    nicparams: { mode: 'bridged', link: options.bridge, ...(parameters.nicparams as object) },
  };
}

function enabledTemplates(host: InitSettings, options: SetupOptions, has_share: boolean): readonly string[] {
  return setup_templates.filter((name) => {
    const { pool } = templateOf(name);
    if (pool === 'shared-dir') return has_share;
    if (pool !== 'volume-group') return host.enabled_disk_templates.includes(name);
    return options.vgName && (!usesDrbd(name) || requestedParameters(options).drbd_enabled);
  });
}

/** Returns the disk parameters that put mirrored disks into the volume group. */
function onVolumeGroup(enabled: readonly string[]): object {
  const able = enabled.filter((name) =>
    setup_templates.some((known) => known === name && enabled.includes(templateOf(known).on_lvm ?? '')),
  );
  return Object.fromEntries(able.map((name) => [name, { storage: 'lvm' }]));
}

/**
 * Returns the settings of the new cluster. An option overrides only the values that it names.
 * @param has_share whether the directory for shared disks is on shared storage
 */
export function newClusterSettings(options: SetupOptions, survey: Survey, has_share: boolean): InitSettings {
  const host = hostSettings(survey, options.primaryIp);
  const given = initSettings(options, requestedParameters(options));
  const own_link = survey.links.find(({ addresses }) => addresses.some(({ ip }) => ip === options.primaryIp));
  const chosen: InitSettings = {
    ...host,
    master_netdev: own_link?.name ?? host.master_netdev,
    enabled_disk_templates: enabledTemplates(host, options, has_share),
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  };
  const with_qemu = chosen.enabled_hypervisors.filter((name) => hypervisorHas(name, 'qemu'));
  const nicparams = (options.nicParameters ?? options.bridge) === undefined ? {} : given.nicparams;
  const keeps_mode = (nicparams['mode'] ?? host.nicparams['mode']) === host.nicparams['mode'];
  // The standard size must be within the bounds, so other bounds get their own minimum as the standard.
  const std = given.ipolicy?.minmax?.[0]?.min ?? ipolicy.std!;
  return {
    ...chosen,
    nicparams: { ...(keeps_mode && host.nicparams), ...nicparams },
    ha: { ...host.ha, ...given.ha },
    hvparams: {
      ...given.hvparams,
      ...Object.fromEntries(with_qemu.map((name) => [name, { ...qemu_params, ...given.hvparams[name] }])),
    },
    ipolicy: { ...ipolicy, ...given.ipolicy, std: { ...std, ...given.ipolicy?.std } },
    settings: {
      require_authentication: true,
      admission: 'refuse',
      beparams,
      ...(options.vgName && { diskparams: onVolumeGroup(chosen.enabled_disk_templates) }),
      ...given.settings,
    },
  };
}

/** With several emulated CPUs, Linux can panic on QEMU 7.2 while it patches its own code during the boot. */
export function forEmulation(cluster: InitSettings): InitSettings {
  return { ...cluster, settings: { ...cluster.settings, beparams: { ...beparams, vcpus: 1 } } };
}

/**
 * Translates between Ganeti's `config.ini` and Skein's description of an exported instance. This file does no
 * I/O.
 */

import type { StateView } from '../../../config/api.ts';
import { default_beparams } from '../../../config/defaults.ts';
import { fromGanetiTemplate, isTemplateName, toGanetiTemplate } from '../../../config/disk-templates.ts';
import { dataDisks } from '../../../config/disks/state-disks.ts';
import { hasFilters } from '../../../config/firewall/members.ts';
import { hypervisorTraits } from '../../../config/hypervisors/index.ts';
import { own_os_params } from '../../../config/instances/os-parameters.ts';
import type { Cluster, Instance, Params } from '../../../config/model.ts';
import { fillBeParams, fillHvParams, fillNicParams, fillOsParams } from '../../../config/params.ts';
import type { ExportConfig } from '../../../ganeti/export-config.ts';
import { createNotes } from '../../../ganeti/notes.ts';
import { takeBeParams, takeHvParams, takeNicParams } from '../../../ganeti/parameters.ts';
import { clusterOf, groupOfNode } from '../../../ops/opcodes/common/lookup.ts';
import type { InstanceBackup } from '../../../ops/verbs/export-verbs.ts';

/**
 * Builds the contents of `config.ini`. Inherited parameters are written explicitly, because Ganeti has
 * different defaults.
 */
export function configOf(
  state: StateView,
  instance: Instance,
  backup: InstanceBackup,
  by_script: boolean,
): ExportConfig {
  const cluster = clusterOf(state);
  const group = groupOfNode(state, instance.primary_node);
  const osparams = Object.entries(fillOsParams(cluster, instance)).filter(
    ([key]) => !own_os_params.includes(key),
  );
  return {
    name: instance.name,
    time: backup.time,
    source: instance.primary_node,
    // An export with raw images names no OS, because Ganeti would pass the images to that OS's import script.
    os: by_script ? instance.os : null,
    disk_template: toGanetiTemplate(instance.disk_template, cluster),
    hypervisor: instance.hypervisor,
    hvparams: fillHvParams(cluster, instance),
    beparams: { ...fillBeParams(cluster, instance) },
    osparams: by_script ? Object.fromEntries(osparams) : {},
    private_names: [],
    tags: instance.tags,
    ...(hasFilters(state, instance) && { filtered: true }),
    nics: instance.nics.map((nic, at) => {
      const { mode, link, vlan } = fillNicParams(cluster, nic, group);
      const { mac, ip, name } = nic;
      return { mac, ip, name, network: backup.nics[at]!.network, mode, link, vlan: vlan || null };
    }),
    disks: dataDisks(backup.disks).map(({ uuid, size, name }) => ({ dump: uuid, size_mib: size, name })),
  };
}

/**
 * Converts each string value to the type of its parameter. A value that cannot be converted is kept as it is,
 * and is refused or left out later.
 */
function typed(params: Params, typeOf: (key: string) => string | undefined): Params {
  const read = (key: string, text: string): Params[string] => {
    if (typeOf(key) === 'boolean' && /^(true|false)$/i.test(text)) return /^true$/i.test(text);
    return typeOf(key) === 'number' && /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : text;
  };
  return Object.fromEntries(Object.entries(params).map(([key, value]) => [key, read(key, String(value))]));
}

/**
 * Converts `config.ini` to Skein's description of the instance. The result's `warnings` list what was left
 * out. An empty template, hypervisor or MAC address leaves the choice to the cluster.
 */
export function backupOfConfig(
  config: ExportConfig,
  cluster: Pick<Cluster, 'drbd_enabled' | 'enabled_hypervisors'>,
): InstanceBackup {
  const notes = createNotes();
  const hypervisor = config.hypervisor ?? cluster.enabled_hypervisors[0]!;
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  // Ganeti writes every parameter. Drop those that Skein does not have and that are off or empty, because
  // they need no warning.
  const in_use = Object.entries(config.hvparams).filter(
    ([key, value]) => Object.hasOwn(table, key) || !/^(False|0|)$/.test(String(value)),
  );
  const hvparams = Object.entries(typed(Object.fromEntries(in_use), (key) => table[key]?.type));
  // Parameters that only Skein has, such as `uefi`, are copied directly. They have no default, so
  // `takeHvParams` would leave them out as unknown.
  const own = hvparams.filter(([key, value]) => table[key]?.level !== undefined && table[key].accepts(value));
  const theirs = Object.fromEntries(hvparams.filter((entry) => !own.includes(entry)));
  const defaults: Params = { ...default_beparams, memory: 0 };
  const { memory, ...beparams } = typed(config.beparams, (key) => typeof defaults[key]);
  const template = fromGanetiTemplate(config.disk_template, cluster);
  for (const key of config.private_names)
    notes.add('', `private OS parameter ${key} is not imported: pass it with --os-parameters-private`);
  if (config.filtered)
    notes.add(
      '',
      'config.ini does not hold the security groups and source checks of the NICs: set them with --net',
    );
  const backup: InstanceBackup = {
    version: 1,
    name: config.name,
    time: config.time,
    disk_template: isTemplateName(template) ? template : '',
    os: config.os ?? '',
    hypervisor,
    hvparams: { ...takeHvParams(hypervisor, theirs, '', notes), ...Object.fromEntries(own) },
    beparams: takeBeParams({ ...(memory && { maxmem: memory, minmem: memory }), ...beparams }, '', notes),
    osparams: config.osparams,
    tags: config.tags,
    nics: config.nics.map(({ name, mac, ip, network, mode, link, vlan }) => ({
      name,
      network,
      mac: mac?.toLowerCase() ?? '',
      ips: ip === null ? [] : [ip],
      nicparams: network === null ? takeNicParams({ mode, link, vlan }, '', notes) : {},
    })),
    disks: config.disks.map(({ dump, size_mib, name }) => ({ uuid: dump, size: size_mib, mode: 'rw', name })),
  };
  return { ...backup, warnings: notes.list().map(({ text }) => text) };
}

/**
 * Works out which settings of a Ganeti cluster an import must set in this cluster. Only the values that
 * differ are set.
 */

import { cluster_parameter_list, clusterParameter } from '../config/cluster/cluster-parameters.ts';
import { ganetiCollectors } from '../config/cluster/data-collectors.ts';
import { checkIPolicy, checkIPolicyParts, fillIPolicy } from '../config/cluster/ipolicy.ts';
import { default_beparams, default_nicparams } from '../config/defaults.ts';
import { isTakenInPlace, template_without_disks, usesDrbd } from '../config/disk-templates.ts';
import { hypervisor_names } from '../config/hypervisors/index.ts';
import type { Cluster, GroupIPolicy, IPolicy, Params } from '../config/model.ts';
import { fillHvParams } from '../config/params.ts';
import { sameData } from '../config/store/canonical.ts';
import { template_after_drbd, templateHere } from './disks.ts';
import type { GanetiDocument } from './document.ts';
import type { Notes } from './notes.ts';
import {
  noteIdleSettings,
  takeBeParams,
  takeHvParams,
  takeNdParams,
  takeNicParams,
  takePrivateParams,
} from './parameters.ts';
import { takeState } from './static-state.ts';

const about = 'the cluster';

const templateAfter = (theirs: string, in_place: boolean): string | null =>
  in_place && isTakenInPlace(theirs) ? theirs : templateHere(theirs);

function differing(given: Params, present: Params): Params {
  return Object.fromEntries(Object.entries(given).filter(([key, value]) => value !== present[key]));
}

function collectorChanges(
  theirs: GanetiDocument['cluster'],
  present: Cluster,
  key: 'active' | 'interval',
): Params {
  const ours = ganetiCollectors(present, (setting) => setting[key]);
  const given = Object.entries(ours).map(([name, value]) => [
    name,
    theirs.data_collectors[name]?.[key] ?? value,
  ]);
  return differing(Object.fromEntries(given), ours);
}

/**
 * Returns the changes that enable the hypervisors and disk templates that Ganeti's instances need and that
 * are not enabled yet.
 */
export function enabledToo(
  { instances, disks }: GanetiDocument,
  present: Cluster,
  in_place = false,
): Partial<Pick<Cluster, 'enabled_hypervisors' | 'enabled_disk_templates'>> {
  const all = Object.values(instances);
  const used = all.map(({ hypervisor }) => hypervisor).filter((each) => hypervisor_names.includes(each));
  const kinds = all.flatMap((each) =>
    each.disks.length === 0 ? template_without_disks : each.disks.map((uuid) => disks[uuid]!.dev_type),
  );
  const templates = kinds.flatMap((kind) => templateAfter(kind, in_place) ?? []);
  const more = (before: readonly string[], needed: readonly string[]): readonly string[] => [
    ...new Set([...before, ...needed]),
  ];
  const enabled_hypervisors = more(present.enabled_hypervisors, used);
  const enabled_disk_templates = more(present.enabled_disk_templates, templates);
  return {
    ...(enabled_hypervisors.length > present.enabled_hypervisors.length ? { enabled_hypervisors } : {}),
    ...(enabled_disk_templates.length > present.enabled_disk_templates.length
      ? { enabled_disk_templates }
      : {}),
  };
}

/**
 * Returns the parameters for OP_CLUSTER_SET_PARAMS. The result is empty if this cluster already has all of
 * Ganeti's settings.
 */
export function clusterParameters(
  { cluster }: GanetiDocument,
  present: Cluster,
  notes: Notes,
  in_place = false,
): { readonly [parameter: string]: unknown } {
  noteIdleSettings(cluster, notes);
  const sets: Record<string, unknown> = takeState(cluster, about, notes);
  const put = (key: string, value: object): void => {
    if (Object.keys(value).length > 0) sets[key] = value;
  };
  const hvparams: Record<string, Params> = {};
  for (const hypervisor of hypervisor_names) {
    if (!cluster.enabled_hypervisors.includes(hypervisor)) continue;
    const given = takeHvParams(hypervisor, cluster.hvparams[hypervisor] ?? {}, about, notes);
    const filled = fillHvParams(present, { hypervisor, os: '', hvparams: {} });
    const changed = differing(given, filled);
    if (Object.keys(changed).length > 0) hvparams[hypervisor] = changed;
  }
  put('hvparams', hvparams);
  const os_hvp: Record<string, { [hypervisor: string]: Params }> = {};
  for (const [os, byHypervisor] of Object.entries(cluster.os_hvp)) {
    const kept = hypervisor_names
      .filter((hypervisor) => byHypervisor[hypervisor] !== undefined)
      .map((hypervisor): [string, Params] => [
        hypervisor,
        takeHvParams(hypervisor, byHypervisor[hypervisor]!, `OS ${os}`, notes),
      ]);
    if (kept.length > 0) os_hvp[os] = Object.fromEntries(kept);
  }
  put('os_hvp', os_hvp);
  put('osparams', cluster.osparams);
  const hidden = Object.entries(cluster.osparams_private_cluster).map(([os, set]): [string, Params] => [
    os,
    takePrivateParams(set, `OS ${os}`, notes),
  ]);
  put(
    'osparams_private_cluster',
    Object.fromEntries(hidden.filter(([, set]) => Object.keys(set).length > 0)),
  );
  const be = takeBeParams(cluster.beparams['default'] ?? {}, about, notes);
  put('beparams', differing(be, { ...default_beparams, ...present.beparams }));
  const nic = takeNicParams(cluster.nicparams['default'] ?? {}, about, notes);
  put('nicparams', differing(nic, { ...default_nicparams, ...present.nicparams }));
  put('ndparams', differing(takeNdParams(cluster.ndparams, about, notes), present.ndparams));
  put('ipolicy', takeIPolicy(cluster, present, notes, in_place));
  put(
    'hidden_os',
    cluster.hidden_os.map((os) => ['add', os]),
  );
  put(
    'blacklisted_os',
    cluster.blacklisted_os.map((os) => ['add', os]),
  );
  put('uid_pool', cluster.uid_pool);
  put('enabled_data_collectors', collectorChanges(cluster, present, 'active'));
  put('data_collector_interval', collectorChanges(cluster, present, 'interval'));
  for (const [name, row] of cluster_parameter_list) {
    if (row.ganeti !== 'import') continue;
    // Like Skein, Ganeti may leave out an optional parameter that has its default.
    const theirs = clusterParameter(cluster, name) ?? null;
    if (theirs !== null && !sameData(theirs, clusterParameter(present, name))) sets[name] = theirs;
  }
  return sets;
}

/**
 * Returns the changes that OP_CLUSTER_SET_PARAMS makes to the cluster when it runs with `parameters`. It
 * covers only the settings on which later steps of the import depend.
 */
export function settled(
  { beparams, ipolicy }: Cluster,
  parameters: ReturnType<typeof clusterParameters>,
): Partial<Cluster> {
  const {
    hidden_os: _,
    blacklisted_os: __,
    osparams_private_cluster: ___,
    hv_state: _hv,
    disk_state: _disk,
    ...changes
  } = parameters as Partial<Cluster> & ReturnType<typeof takeState>;
  return {
    ...changes,
    ...(changes.beparams === undefined ? {} : { beparams: { ...beparams, ...changes.beparams } }),
    ...(changes.ipolicy === undefined ? {} : { ipolicy: { ...ipolicy, ...changes.ipolicy } }),
  };
}

function takeIPolicy(
  { ipolicy, enabled_disk_templates }: GanetiDocument['cluster'],
  present: Cluster,
  notes: Notes,
  in_place: boolean,
): Partial<IPolicy> {
  const { 'disk-templates': allowed, ...rest } = ipolicy as { readonly 'disk-templates'?: unknown };
  // If Ganeti's policy allows every enabled disk template, its list is not imported, so that the policy still
  // allows whatever is enabled.
  const allows_all = Array.isArray(allowed) && enabled_disk_templates.every((each) => allowed.includes(each));
  const taken = policyParts(allows_all ? rest : ipolicy, present, about, notes, in_place);
  const filled = fillIPolicy(present, null);
  const changed = Object.fromEntries(
    Object.entries(taken).filter(
      ([key, value]) => JSON.stringify(value) !== JSON.stringify(filled[key as keyof IPolicy]),
    ),
  );
  const wrong =
    checkIPolicyParts(changed, 'cluster') ??
    checkIPolicy({ ...filled, ...changed }, present.enabled_disk_templates, 'the cluster');
  if (wrong === null) return changed;
  notes.add(about, `its instance policy is not imported: ${wrong}`);
  return {};
}

/**
 * Translates the disk templates in one of Ganeti's instance policies to Skein's, and keeps only those that
 * are enabled.
 */
export function policyParts(
  given: object,
  present: Cluster,
  whose: string,
  notes: Notes,
  in_place = false,
): GroupIPolicy {
  const { 'disk-templates': theirs, ...rest } = given as { readonly 'disk-templates'?: unknown };
  if (!Array.isArray(theirs)) return rest;
  // Unless the import takes over Ganeti's volumes where they are (`in_place`), DRBD disks are imported as
  // files and mirrored afterwards, so they need both templates.
  const meant = theirs.flatMap((each) =>
    typeof each === 'string'
      ? [templateAfter(each, in_place), usesDrbd(each) && !in_place && template_after_drbd]
      : [],
  );
  const ours = present.enabled_disk_templates.filter((each) => meant.includes(each));
  if (ours.length === 0) {
    notes.add(
      whose,
      'the disk templates of its instance policy are not imported: none of them is enabled in this cluster',
    );
    return rest;
  }
  if (meant.includes(template_after_drbd) && !ours.includes(template_after_drbd))
    notes.add(whose, 'its instance policy allows drbd; enable the mirror template and add it to the policy');
  return { ...rest, 'disk-templates': ours };
}

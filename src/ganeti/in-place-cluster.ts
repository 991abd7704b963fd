/**
 * Works out the cluster parameters for an import in place, in which Ganeti's disks stay on their volumes.
 * This module does no I/O.
 */
import { clusterParameter } from '../config/cluster/cluster-parameters.ts';
import { detachedTemplate, isTakenInPlace, templateOf, usesDrbd } from '../config/disk-templates.ts';
import { drbd_ports } from '../config/disks/drbd.ts';
import type { Cluster, Params } from '../config/model.ts';
import { fillDiskParams } from '../config/params.ts';
import type { GanetiDocument } from './document.ts';
import { knownDiskParams } from './in-place-disks.ts';
import type { Notes } from './notes.ts';

/**
 * The number of ports to leave free for the disks and consoles that Ganeti creates while both clusters run.
 */
const spare_ports = 500;

type ParamSets = Readonly<Record<string, Params>>;

/**
 * Returns the disk parameters of the templates that are imported in place, without the parameters that Skein
 * does not have.
 */
export function inPlaceDiskParams(sets: ParamSets): ParamSets {
  const known = Object.entries(sets)
    .filter(([template]) => isTakenInPlace(template))
    .map(([template, set]) => [template, knownDiskParams(template, set)] as const);
  return Object.fromEntries(known.filter(([, set]) => Object.keys(set).length > 0));
}

/**
 * Returns the change that raises `drbd_first_port` above Ganeti's ports, if necessary. Ganeti assigns ports
 * in ascending order, and reuses freed ones. The DRBD minors of Skein's new disks equal their ports, so they
 * never collide with Ganeti's minors, which start at 0.
 */
function firstFreePort({ cluster, disks }: GanetiDocument, present: Cluster): Partial<Cluster> {
  const ports = Object.values(disks).flatMap((disk) =>
    usesDrbd(disk.dev_type) ? Number(disk.logical_id[2]) || [] : [],
  );
  const highest = ports.reduce((a, b) => Math.max(a, b), cluster.highest_used_port ?? 0);
  if (highest < clusterParameter(present, 'drbd_first_port')) return {};
  const spare = Math.min(spare_ports, Math.floor((drbd_ports.last - highest) / 2));
  return { drbd_first_port: Math.min(highest + spare, drbd_ports.last) + 1 };
}

/**
 * The changes that enable the templates of Ganeti's disks. A template that is enabled already keeps its
 * parameters.
 */
export function inPlaceSettings(document: GanetiDocument, present: Cluster, notes: Notes): Partial<Cluster> {
  const used = new Set(
    Object.values(document.disks)
      .map(({ dev_type }) => dev_type)
      .filter(isTakenInPlace),
  );
  // Also enable the template that a disk gets when it is detached. For DRBD, that is plain.
  for (const template of [...used]) used.add(detachedTemplate(template));
  const has_drbd = [...used].some(usesDrbd);
  const added = [...used].filter((template) => !present.enabled_disk_templates.includes(template));
  const sets = Object.entries(inPlaceDiskParams(document.cluster.diskparams)).flatMap(([template, set]) => {
    const before = fillDiskParams(present, undefined, template);
    const changed = Object.entries(set).filter(([key, value]) => value !== before[key]);
    if (!added.includes(template) || changed.length === 0) return [];
    return [[template, { ...present.diskparams[template], ...Object.fromEntries(changed) }] as const];
  });
  const needs_group =
    !present.volume_group_name && added.some((each) => templateOf(each).pool === 'volume-group');
  const needs_drbd = has_drbd && !present.drbd_enabled;
  if (needs_drbd)
    notes.add('the cluster', 'the template name drbd will mean real DRBD, and no longer mirror');
  return {
    ...(added.length > 0 && { enabled_disk_templates: [...present.enabled_disk_templates, ...added] }),
    ...(needs_group && { volume_group_name: document.cluster.volume_group_name ?? '' }),
    ...(needs_drbd && { drbd_enabled: true }),
    ...(sets.length > 0 && { diskparams: { ...present.diskparams, ...Object.fromEntries(sets) } }),
    ...((has_drbd || present.drbd_enabled) && firstFreePort(document, present)),
  };
}

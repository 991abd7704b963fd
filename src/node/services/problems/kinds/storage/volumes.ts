/** Disks whose volumes are missing, and volumes that belong to no disk. */
import { configuredPools } from '../../../../../config/storage/pools.ts';
import { missingDiskRemedy } from '../../../../../text/missing-disk.ts';
import { causesOn } from '../../causes.ts';
import { type Facts, instanceSubject, nodeSubject } from '../../facts.ts';
import { storageFaultIds } from '../../ids.ts';
import { type Inspected, inspected, lacksInspection } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, saying, type VerifyLine } from '../../problem.ts';
import { sharedFailureIds } from './shared-storage.ts';

function* missing(facts: Facts, host: Inspected<'storage'>): Iterable<Found<'disk-missing'>> {
  const { node, found, checked_s } = host;
  const common = { kind: 'disk-missing', causes: storageFaultIds(node), checked_s } as const;
  const object = ['node', node.name] as const;
  for (const [name, disks] of Map.groupBy(found.missing_disks, ({ instance }) => instance)) {
    const [instance] = facts.state.find('instances', `name ${name}`);
    // The instance may have left the node, or been removed, since the inspection.
    if (instance?.owner.node !== node.uuid) continue;
    // The start checks and the mirror look for the disks of running instances too.
    const causes = [...causesOn(facts, node, instance), `replica-outdated/${name}`];
    const finding: Found<'disk-missing'> = {
      ...common,
      causes,
      subject: instanceSubject(instance),
      text: `A disk of instance ${name} is missing.`,
      ...saying(
        ...disks.map(({ disk, path }) => ({ object, what: `is missing disk ${name} ${disk}: ${path}` })),
      ),
      next: `To repair it, ${missingDiskRemedy(name)}.`,
      command: `skein instance why ${name}`,
    };
    if (!disks.every(({ is_unknown }) => is_unknown)) yield finding;
    // Nobody should be told to restore or re-create a disk only because its storage does not answer.
    else
      yield {
        ...finding,
        text: `It is not known whether the disks of instance ${name} exist, because their storage fails.`,
        next: 'Repair that storage.',
        command: `skein instance why ${name}`,
        same_as: [...sharedFailureIds(node), ...storageFaultIds(node)],
      };
  }
  if (found.missing_detached !== undefined)
    yield {
      ...common,
      id: `disk-missing/_detached/${node.name}`,
      subject: nodeSubject(node),
      text: `A detached disk is missing on node ${node.name}.`,
      ...saying(
        ...found.missing_detached.map(({ disk, path }) => `is missing the detached disk ${disk}: ${path}`),
      ),
      next: 'Mount its storage. If the data is lost, remove the disk.',
      command: 'skein disk list',
    };
}

function orphanLine(path: string): VerifyLine {
  const is_volume = /^\/dev\/[^/]+\/[^/]+$/.test(path);
  const what = `has the orphaned ${is_volume ? 'volume' : 'file'} ${path}, which belongs to no known disk`;
  return is_volume ? { what, code: 'ENODEORPHANLV' } : { what };
}

function* orphans(
  { cluster }: Facts,
  hosts: readonly Inspected<'storage'>[],
): Iterable<Found<'volume-orphaned'>> {
  const shares = configuredPools(cluster).filter(({ kind }) => kind === 'shared-dir');
  /** Every node sees the orphaned files on shared storage, so each is reported only once. */
  const reported = new Set<string>();
  for (const { node, found, checked_s } of hosts) {
    const paths = found.orphan_files.filter((path) => !reported.has(path));
    for (const path of paths)
      if (shares.some(({ location }) => path.startsWith(`${location}/`))) reported.add(path);
    if (paths.length === 0) continue;
    yield {
      kind: 'volume-orphaned',
      subject: nodeSubject(node),
      text: `The storage of node ${node.name} has files or volumes that belong to no disk.`,
      ...saying(...paths.map(orphanLine)),
      next: 'Delete what you do not need, and move the rest out of the storage pool.',
      checked_s,
    };
  }
}

export const entry = defineProblems({
  kinds: {
    'disk-missing': {
      meaning:
        'The file or volume of a disk does not exist. That includes stopped instances and detached disks.',
      remedy: 'Mount the storage, or run `skein instance recreate-disks` and restore a backup.',
      severity: 'critical',
      alert_after_s: inspection_delay_s,
      code: 'EINSTANCEMISSINGDISK',
      runbook: 'guest-does-not-start',
    },
    'volume-orphaned': {
      meaning: 'A file or logical volume in a storage pool belongs to no disk.',
      remedy: 'Delete or move it, or list a volume in `reserved_lvs`.',
      severity: 'warning',
      alert_after_s: inspection_delay_s,
      code: 'ENODEFILESTORAGEPATHS',
    },
  },
  find(facts) {
    const hosts = inspected(facts, 'storage');
    return [...hosts.flatMap((host) => [...missing(facts, host)]), ...orphans(facts, hosts)];
  },
  isUndecided: lacksInspection('storage'),
});

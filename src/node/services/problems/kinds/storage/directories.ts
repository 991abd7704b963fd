/** Storage directories, pools and volume groups that a host's inspection finds unusable, unshared or full. */

import {
  isOptionalShare,
  poolKey,
  type StorageDir,
  sharedPoolKey,
  storageDirsOf,
  volumeGroupOf,
} from '../../../../../config/cluster/storage-dirs.ts';
import { template_names } from '../../../../../config/disk-templates.ts';
import { configuredPools } from '../../../../../config/storage/pools.ts';
import { hasStorageFault, min_free_mib } from '../../../../../ops/host-inspection.ts';
import { fullPoolsOn } from '../../causes.ts';
import { type Facts, nodeName, nodeSubject } from '../../facts.ts';
import { probeProblemId } from '../../ids.ts';
import { type Inspected, inspected, lacksInspection } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, saying, type VerifyLine } from '../../problem.ts';
import { sharedFailureIds } from './shared-storage.ts';

type Host = Inspected<'storage'>;
type Finding = Found<'storage-unusable' | 'storage-full'>;

/** @param same_as The problems of checks that run more often, and may have found the same fault. */
function unusable({ node, checked_s }: Host, line: VerifyLine, same_as: readonly string[]): Finding {
  return {
    kind: 'storage-unusable',
    ...(line.reason && { reason: line.reason }),
    severity: line.type === 'WARNING' ? 'warning' : 'critical',
    subject: nodeSubject(node),
    text: `Node ${node.name} cannot use some of its storage.`,
    ...saying({ ...line, has_remedy: true }),
    next: 'Check the mounts and the disks of the host.',
    same_as,
    checked_s,
  };
}

function* ofDirectory(facts: Facts, host: Host, directory: StorageDir): Iterable<Finding> {
  const { path, label, needed, shared } = directory;
  const { node, found, checked_s } = host;
  const line = (text: string, is_error = needed): VerifyLine => ({
    type: is_error ? 'ERROR' : 'WARNING',
    what: is_error ? text : `${text} (only sharedfile instances need it, and there are none)`,
  });
  const { problem, not_shared_with, unseen } = found.storage?.[path] ?? {};
  if (problem?.kind === 'missing' && isOptionalShare({ path, needed })) return;
  const failing = [...(shared ? sharedFailureIds(node, path) : []), `storage-failing/${node.name}`];
  const free_mib = found.free_mib[path] ?? min_free_mib;
  const pool = configuredPools(facts.cluster).find(({ location }) => location === path);
  if (problem !== undefined) {
    const hangs = problem.kind === 'hangs';
    const reason = hangs && shared ? 'share-hangs' : 'other';
    yield unusable(host, { ...line(`${label} ${problem.text}`, needed || hangs), reason }, failing);
  } else if (free_mib < min_free_mib && !(pool && found.storage?.[poolKey(pool.name)]?.problem))
    yield {
      kind: 'storage-full',
      severity: needed ? 'critical' : 'warning',
      subject: nodeSubject(node),
      text: `A storage directory of node ${node.name} is full.`,
      ...saying({
        ...line(`has only ${free_mib} MiB free in ${path}; guests are paused when it is full`),
        reason: 'no-space',
      }),
      next: 'Add space, or move or remove disks.',
      same_as: shared ? [`pool-nearly-full/shared storage ${path}`] : fullPoolsOn(facts, node),
      checked_s,
    };
  const unshared = [probeProblemId(node, { kind: 'path-failing', id: 'shared-directory' })];
  if (not_shared_with !== undefined) {
    const text = `${label} is not shared with node ${nodeName(facts, not_shared_with)}: mount the same file system there on both nodes`;
    yield unusable(host, line(text), unshared);
  }
  if (unseen !== undefined) {
    const more = unseen.count > unseen.first.length ? ` and ${unseen.count - unseen.first.length} more` : '';
    const what = `cannot access the shared disks of ${unseen.first.join(', ')}${more}, which cannot fail over to it; check the mount of ${path}`;
    yield unusable(host, { code: 'EINSTANCEMISSINGDISK', what }, unshared);
  }
}

function* ofPools({ state, cluster }: Facts, host: Host): Iterable<Finding> {
  const { node, found } = host;
  const faultAt = (key: string): string | undefined => found.storage?.[key]?.problem?.text;
  const failing = [`storage-failing/${node.name}`];
  for (const { name } of configuredPools(cluster)) {
    const text = faultAt(poolKey(name));
    const what = `cannot use storage pool ${name}: ${text}`;
    if (text !== undefined)
      yield unusable(host, { code: 'ENODESETUP', what, reason: 'storage-unavailable' }, failing);
  }
  for (const template of template_names) {
    const text = faultAt(sharedPoolKey(template));
    const what = `disk template ${template}: ${text}`;
    if (text !== undefined)
      yield unusable(host, { code: 'ENODESETUP', what }, [...sharedFailureIds(node), ...failing]);
  }
  const group = volumeGroupOf(state, node.uuid);
  if (group === undefined) return;
  const { problem, findings = [] } = found.storage?.[group] ?? {};
  if (problem !== undefined)
    yield unusable(host, { code: 'ENODELVM', what: `volume group ${group} ${problem.text}` }, failing);
  for (const { severity, text } of findings) {
    const line = { code: 'ENODELVM', what: text, type: severity === 'error' ? 'ERROR' : 'WARNING' } as const;
    yield unusable(host, line, [...failing, `pool-nearly-full/${node.name}/thin-pool`]);
  }
}

const common = {
  severity: 'critical',
  alert_after_s: inspection_delay_s,
  code: 'ENODEFILESTORAGEPATHS',
} as const;

export const entry = defineProblems({
  kinds: {
    'storage-unusable': {
      ...common,
      meaning:
        'A directory, pool or volume group is missing, damaged or not shared, and no other problem says so. It is a warning for a directory that no disk needs, unless it hangs.',
      remedy: 'Repair or mount it.',
    },
    'storage-full': {
      ...common,
      runbook: 'disk-full',
      meaning: `A storage directory has less than ${min_free_mib} MiB free, although it is not nearly full by its percentage. It is a warning if no disk needs it.`,
      remedy: 'Add space, or move disks.',
    },
  },
  find: (facts) =>
    inspected(facts, 'storage')
      // This spares healthy hosts the listing of their directories, whose cost grows with the cluster's
      // disks.
      .filter(({ found }) => hasStorageFault(found))
      .flatMap((host) => [
        ...storageDirsOf(facts.state, host.node.uuid).flatMap((directory) => [
          ...ofDirectory(facts, host, directory),
        ]),
        ...ofPools(facts, host),
      ])
      // The faults of a node are merged into one problem, which gets the severity of the first.
      .sort((a, b) => Number(b.severity === 'critical') - Number(a.severity === 'critical')),
  isUndecided: lacksInspection('storage'),
});

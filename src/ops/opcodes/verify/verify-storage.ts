/**
 * The part of `cluster verify` that checks storage directories and the secondary replicas of mirrored disks.
 * It is pure.
 */

import type { StateView } from '../../../config/api.ts';
import {
  isOptionalShare,
  poolKey,
  sharedPoolKey,
  storageDirsOf,
} from '../../../config/cluster/storage-dirs.ts';
import { template_names, usesDiskGate } from '../../../config/disk-templates.ts';
import { stoppedSyncObstacle } from '../../../config/disks/stopped-sync.ts';
import type { Instance } from '../../../config/model.ts';
import { configuredPools } from '../../../config/storage/pools.ts';
import type { Reason } from '../../../errors/reasons.ts';
import { leftText } from '../../../text/resync-progress.ts';
import type { LiveNode } from '../../types.ts';
import type { NodeVerifyReport } from '../../verbs/host-verbs.ts';
import { clusterOf } from '../common/lookup.ts';
import { stallText } from '../disk/disk-problems.ts';
import { ceph_key } from '../disk/shared-storage.ts';
import { type Finding, withReason } from './finding.ts';

/**
 * The minimum free space in a storage directory. Disk images use space only as they are written, so a
 * directory can fill up while guests run.
 */
const min_free_mib = 100;
/**
 * How long it may take after a change to a mirrored disk until its node reports that the resync has begun.
 */
const copy_begins_s = 60;

export function verifyStorage(
  state: StateView,
  node: { readonly uuid: string; readonly name: string },
  report: NodeVerifyReport,
): readonly Finding[] {
  const found: Finding[] = [];
  const failed_pools = configuredPools(clusterOf(state)).flatMap((pool) => {
    const text = report.storage?.[poolKey(pool.name)]?.problem?.text;
    return text === undefined ? [] : { ...pool, text };
  });
  for (const { path, label, needed, shared } of storageDirsOf(state, node.uuid)) {
    const say = (reason: Reason, text: string, is_error = needed) =>
      found.push(
        withReason(reason, [
          is_error ? 'ERROR' : 'WARNING',
          'ENODEFILESTORAGEPATHS',
          'node',
          node.name,
          is_error ? text : `${text} (only sharedfile instances need it, and there are none)`,
        ]),
      );
    const { problem, not_shared_with, unseen } = report.storage?.[path] ?? {};
    if (problem?.kind === 'missing' && isOptionalShare({ path, needed })) continue;
    const free_mib = report.free_mib[path] ?? min_free_mib;
    const hangs = problem?.kind === 'hangs';
    if (problem !== undefined)
      say(hangs && shared ? 'share-hangs' : 'other', `${label} ${problem.text}`, needed || hangs);
    else if (free_mib < min_free_mib && !failed_pools.some(({ location }) => location === path))
      say('no-space', `has only ${free_mib} MiB free in ${path}; guests are paused when it is full`);
    if (not_shared_with !== undefined) {
      const other = state.get('nodes', not_shared_with)?.name ?? not_shared_with;
      say(
        'other',
        `${label} is not shared with node ${other}: mount the same file system there on both nodes`,
      );
    }
    if (unseen !== undefined) {
      const more =
        unseen.count > unseen.first.length ? ` and ${unseen.count - unseen.first.length} more` : '';
      const text = `cannot access the shared disks of ${unseen.first.join(', ')}${more}, which cannot fail over to it; check the mount of ${path}`;
      found.push(['ERROR', 'EINSTANCEMISSINGDISK', 'node', node.name, text]);
    }
  }
  for (const { name, text } of failed_pools) {
    found.push(
      withReason('storage-unavailable', [
        'ERROR',
        'ENODESETUP',
        'node',
        node.name,
        `cannot use storage pool ${name}: ${text}`,
      ]),
    );
  }
  for (const template of template_names) {
    const text = report.storage?.[sharedPoolKey(template)]?.problem?.text;
    if (text !== undefined)
      found.push(['ERROR', 'ENODESETUP', 'node', node.name, `disk template ${template}: ${text}`]);
  }
  return found;
}

/**
 * Reports replicas that are missing or out of sync. A replica that is resyncing is a warning, and one that
 * should be but is not is an error.
 * @param live The latest report of the instance's primary node.
 */
export function verifyMirrors(
  state: StateView,
  instance: Instance,
  live: Pick<LiveNode, 'mirrors'> | undefined,
  now_s: number,
): readonly Finding[] {
  if (instance.forthcoming) return [];
  return instance.disks.flatMap((uuid, index): readonly Finding[] => {
    const disk = state.get('disks', uuid);
    if (disk?.mirror?.nodes.length === 1) {
      const text = `disk/${index} has no secondary replica; to create one: skein instance replace-disks ${instance.name}`;
      return [['WARNING', 'EINSTANCEFAULTYDISK', 'instance', instance.name, text]];
    }
    const behind = disk?.mirror?.nodes.find((node) => !disk.mirror?.in_sync.includes(node));
    const copy = live?.mirrors?.find((each) => each.disk === uuid);
    // A replica with a known problem is reported by diskProblems().
    if (disk === undefined || behind === undefined || copy?.problem !== undefined) return [];
    const node = state.get('nodes', behind)?.name ?? behind;
    const say = (type: Finding[0], text: string): readonly Finding[] => [
      withReason('replica-out-of-sync', [
        type,
        'EINSTANCEFAULTYDISK',
        'instance',
        instance.name,
        `disk/${index} is out of sync on node ${node}${text}`,
      ]),
    ];
    const next = `, so the instance cannot fail over: see skein instance why ${instance.name}`;
    if (copy !== undefined) {
      const left = leftText([copy]);
      return copy.stalled
        ? say(
            'ERROR',
            `, so the instance cannot fail over, and its resync is stalled (${left}): ${stallText(copy)}`,
          )
        : say('WARNING', ` and is catching up (${left})`);
    }
    if (instance.admin_state !== 'up') {
      const obstacle = usesDiskGate(disk.dev_type) ? stoppedSyncObstacle(state, instance) : null;
      return say(
        'WARNING',
        obstacle ? ` and does not catch up because ${obstacle}` : ' and has not begun to catch up yet',
      );
    }
    return [disk, instance].some(({ mtime }) => Math.abs(now_s - mtime) < copy_begins_s)
      ? say('WARNING', ' and has not begun to catch up yet')
      : say('ERROR', ` and is not catching up${next}`);
  });
}

/** Reports the result of each node's latest probe of Ceph. */
export function verifyCeph(
  nodes: readonly { readonly uuid: string; readonly name: string }[],
  live: (node_uuid: string) => LiveNode | undefined,
): readonly Finding[] {
  return nodes.flatMap(({ uuid, name }): Finding[] => {
    const { problem, warning } = live(uuid)?.shared_storage?.[ceph_key] ?? {};
    const text = problem ?? warning;
    return text
      ? [withReason('ceph-fails', [problem ? 'ERROR' : 'WARNING', 'ENODESETUP', 'node', name, text])]
      : [];
  });
}

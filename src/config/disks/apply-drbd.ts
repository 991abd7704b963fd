/**
 * Checks for DRBD disks. Jobs choose DRBD ports and minor numbers without a lock, so the command that records
 * a disk checks that they are still free.
 */

import { usesDrbd } from '../disk-templates.ts';
import type { Cluster, Disk } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { drbdClaims, readDrbdId } from './drbd.ts';

type NewDisk = Pick<Disk, 'uuid' | 'dev_type' | 'logical_id' | 'mirror'>;

const shape = 'string,string,number,number,number,string';

export function checkDrbdEnabled(cluster: Pick<Cluster, 'enabled_disk_templates' | 'drbd_enabled'>): void {
  if (cluster.drbd_enabled || !cluster.enabled_disk_templates.some(usesDrbd)) return;
  refuse(
    'invalid',
    'disk template drbd needs --drbd-enabled yes; without that, drbd is another name for mirror',
  );
}

export function checkDrbdDisks(draft: Draft, disks: readonly NewDisk[]): void {
  const claimed = new Set<string>();
  for (const { uuid, dev_type, logical_id, mirror } of disks) {
    if (!usesDrbd(dev_type)) continue;
    const { nodes } = readDrbdId(logical_id);
    if (
      logical_id.map((part) => typeof part).join() !== shape ||
      mirror?.nodes.some((node) => !nodes.includes(node))
    )
      refuse(
        'invalid',
        `disk ${uuid} has an invalid logical_id: expected its two nodes, a port, two minors and a secret`,
      );
    for (const claim of drbdClaims(logical_id)) {
      if (claimed.has(claim) || draft.find('disks', claim).some((other) => other.uuid !== uuid))
        refuse('exists', `${claim.replace('claim', 'DRBD')} is used by another disk; submit the job again`);
      claimed.add(claim);
    }
  }
}

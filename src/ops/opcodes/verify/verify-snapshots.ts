/** What `cluster verify` reports about snapshots that would not survive the loss of a node. Pure. */

import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import { snapshotsOf } from '../../../config/snapshots/snapshots.ts';
import type { Finding } from './finding.ts';

export function verifySnapshots(state: StateView, { uuid, name, disks }: Instance): readonly Finding[] {
  const nodes = state.get('disks', disks[0] ?? '')?.mirror?.nodes ?? [];
  return snapshotsOf(state, uuid).flatMap((snapshot) =>
    nodes
      .filter((node) => snapshot.status === 'ready' && snapshot.copies[node] !== 'complete')
      .map((node): Finding => {
        const text = `snapshot ${snapshot.name} has no copy on node ${state.get('nodes', node)?.name}; to copy it: skein instance replace-disks --auto ${name}`;
        return ['WARNING', 'EINSTANCEMISSINGDISK', 'instance', name, text];
      }),
  );
}

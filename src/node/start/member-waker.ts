/** Notifies the agent's subsystems of the changes that an applied Raft entry has made. */

import type { Change } from '../../config/api.ts';
import type { Member } from '../base/member-types.ts';
import type { PeerDirectory } from '../cluster/membership/peer-directory.ts';
import type { OwnNumber } from '../cluster/membership/rejoin.ts';
import type { Leftovers } from '../local/disks/leftovers.ts';
import type { Leadership } from './leadership.ts';
import type { NodeServices } from './node-services.ts';
import type { Services } from './supervision/services.ts';

interface WokenParts extends Pick<Member, 'env' | 'events'> {
  readonly directory: PeerDirectory;
  readonly own_number: OwnNumber;
  readonly node: NodeServices;
  readonly leftovers: Leftovers;
  readonly leadership: Leadership;
  readonly services: Pick<Services, 'run'>;
}

/** Returns the handler that notifies the parts of the changes of one applied entry. */
export function createWaker(
  parts: WokenParts,
  isClosing: () => boolean,
): (index: number, changes: readonly Change[]) => void {
  const { env, events, services, directory, own_number, node, leftovers, leadership } = parts;
  let wake_is_due = false;
  let nodes_changed = false;
  /**
   * These parts read only the current state, so one call is enough for all entries that were applied
   * together.
   */
  function wakeParts(): void {
    wake_is_due = false;
    if (isClosing()) return;
    if (nodes_changed) {
      nodes_changed = false;
      directory.wake();
      node.secrets.wake();
      own_number.wake();
      node.updateKeeperPeers();
    }
    node.wake();
    leftovers.tidy();
  }

  return (index, changes) => {
    const now_s = env.wall_s();
    for (const change of changes) {
      services.run('event log', () => events.add(index, now_s, change));
      if (change.table === 'nodes') nodes_changed = true;
      if (change.table !== 'cluster') continue;
      directory.clusterChanged();
      leadership.master.wake();
      node.warmUp();
    }
    if (!wake_is_due) queueMicrotask(wakeParts);
    wake_is_due = true;
    leadership.duties()?.wake();
  };
}

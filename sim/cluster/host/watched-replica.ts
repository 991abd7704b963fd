/**
 * Counts the proposals to a Raft replica that are waiting for an answer. It only observes, and changes
 * nothing.
 */
import type { ReplicaApi } from '../../../src/consensus/api.ts';

/** The number and total size of the proposals that are waiting. */
export interface WaitingProposals {
  readonly count: number;
  readonly bytes: number;
}

/**
 * Starts counting the replica's proposals.
 * @returns A function that reports those that are waiting when it is called.
 */
export function watchReplica(replica: Pick<ReplicaApi, 'propose'>): () => WaitingProposals {
  const propose = replica.propose.bind(replica);
  let count = 0;
  let bytes = 0;
  replica.propose = async (data) => {
    count += 1;
    bytes += data.byteLength;
    try {
      return await propose(data);
    } finally {
      count -= 1;
      bytes -= data.byteLength;
    }
  };
  return () => ({ count, bytes });
}

/**
 * Makes the changes on disk for `cluster recover`, and for following a recovery, which means rejoining a
 * cluster that was recovered without this host. The request is recorded with one write of `member.json`. Each
 * start of the agent first carries out such a request, and then clears it. A crash at any moment therefore
 * leaves either the old member unchanged, or the recovered member, which may need one more start. The Raft
 * replica must be closed during these calls.
 */
import { encodeCommand } from '../../../config/store/codec.ts';
import { bootstrapLog, openLogStore } from '../../../consensus/index.ts';
import { planLogRecovery, recoverLogTo } from '../../../consensus/log/recover-log.ts';
import type { ClusterGeneration } from '../../../mesh/mesh-types.ts';
import type { Host } from '../../base/host/host.ts';
import { type MemberFile, writeMemberFile } from '../membership/member-file.ts';

/**
 * Opens the Raft log without creating its reserve of disk space, which one write does not need. An existing
 * reserve is kept.
 */
const offline = { reserve_bytes: 0 };

type Stores = Pick<Host, 'membership' | 'openLogDisk'>;

export interface RecoveryOrder {
  readonly generation: number;
  /** The time of the recovery in Unix seconds. */
  readonly time: number;
  /** The UUIDs of the nodes that the operator has confirmed to be off. */
  readonly words: readonly string[];
}

/**
 * Records the request for a recovery in `member.json`.
 * @throws An error, with nothing recorded, if the Raft log is damaged or does not contain this member.
 */
export async function orderRecovery(host: Stores, file: MemberFile, order: RecoveryOrder): Promise<void> {
  const log = await openLogStore(await host.openLogDisk(), offline);
  try {
    const { index, term } = planLogRecovery(log.initial, file.member);
    const pending_recovery = { ...order, words: [...order.words], index, term };
    await writeMemberFile(host.membership, { ...file, pending_recovery });
  } finally {
    await log.close();
  }
}

/**
 * Records that this host, which a recovery has superseded, must discard its Raft log and state at the next
 * start and receive those of the later generation.
 */
export async function orderFollow(
  host: Pick<Host, 'membership'>,
  file: MemberFile,
  of: ClusterGeneration,
): Promise<void> {
  await writeMemberFile(host.membership, { ...file, pending_follow: of });
}

/** Carries out the recovery or the rejoin that `member.json` requests, and returns the file's new content. */
export async function completePending(
  host: Stores & Pick<Host, 'wipe'>,
  file: MemberFile,
): Promise<MemberFile> {
  const { pending_recovery: recovery, pending_follow: follow, ...rest } = file;
  if (recovery !== undefined) {
    const { generation, time, words, index, term } = recovery;
    const command = encodeCommand({ type: 'cluster-recover', time, generation, node: file.node_uuid, words });
    const log = await openLogStore(await host.openLogDisk(), offline);
    try {
      await recoverLogTo(log, { self: file.member, index, term }, command);
    } finally {
      await log.close();
    }
    const done = { ...rest, generation };
    await writeMemberFile(host.membership, done);
    return done;
  }
  if (follow !== undefined) {
    const { superseded: _, ...kept } = rest;
    await host.wipe();
    await bootstrapLog(await host.openLogDisk());
    const done = { ...kept, generation: follow.generation, pending_init: null };
    await writeMemberFile(host.membership, done);
    return done;
  }
  return file;
}

/**
 * Opens a member's Raft log and state image together, because damage to either can make the other useless. If
 * one is damaged, is missing or contradicts the other, the member is durably marked as faulty before anything
 * else is changed, and it then only listens and does not vote. Damaged data is never deleted or overwritten.
 * This file also has the warnings that explain such a fault to administrators.
 */

import {
  type CoreStatus,
  type Damage,
  type DiskLogStore,
  describeFault,
  diskSpool,
  LogMissingError,
  type LogStoreOptions,
  log_room_bytes,
  openLogStore,
  setLogAside,
} from '../../../consensus/index.ts';
import type { LogDisk, SnapshotSpool } from '../../../consensus/types.ts';
import { hasReason } from '../../../errors/error-info.ts';
import type { Host } from '../host/host.ts';
import { ImageError } from './image.ts';
import { type Machine, type MachineEnv, openMachine } from './machine.ts';

export interface StoresDeps {
  readonly host: Pick<Host, 'openLogDisk' | 'openImage'>;
  readonly env: MachineEnv & Pick<LogStoreOptions, 'after'>;
  /** Durably moves a damaged image out of the way. If undefined, a damaged image makes opening fail. */
  readonly setImageAside?: (() => Promise<void>) | undefined;
  /**
   * Damage that was found by comparison with the other nodes, and that opening the log and the image would
   * not reveal.
   */
  readonly known_damage?: Pick<Damage, 'file' | 'reason'> | undefined;
}

/**
 * @throws ImageError if the image is unusable but not damaged, for example because it is locked or has a
 * later version.
 */
export async function openStores(
  deps: StoresDeps,
): Promise<{ readonly machine: Machine; readonly log: DiskLogStore; readonly spool: SnapshotSpool }> {
  const { env } = deps;
  const disk = await deps.host.openLogDisk();
  const machine = await openImageOrNew(deps, disk);
  const warn = (message: string, fields: Record<string, unknown>) => env.log('warn', message, fields);
  const open = () => openLogStore(disk, { warn, room_bytes: log_room_bytes, after: env.after });
  const resetLog = async (damage: Omit<Damage, 'offset' | 'index'>) => {
    await setLogAside(disk, { offset: 0, index: 0, ...damage });
    return open();
  };
  let log = await open().catch((error: unknown) => {
    if (!(error instanceof LogMissingError)) throw error;
    // A host creates its Raft log before it becomes a member, so a missing log has been lost.
    return resetLog({ file: 'log', reason: 'it is missing, including the term and vote' });
  });
  const { index } = log.initial.snapshot;
  if (machine.durable.index < index) {
    const reason = `it ends at index ${machine.durable.index}, but the Raft log begins after ${index}`;
    await log.close();
    log = await resetLog({ file: 'state image', reason });
  }
  if (deps.known_damage !== undefined && log.initial.fault === undefined) {
    await log.close();
    log = await resetLog(deps.known_damage);
  }
  if (log.initial.fault) {
    const { fault } = log.initial;
    env.log('error', `the storage of this host is damaged: ${describeFault(fault)}`, {
      ...fault,
      next: what_to_do,
    });
  }
  return { machine, log, spool: diskSpool(disk) };
}

/**
 * Opens the image, or starts with an empty one if it is damaged. Compacted entries exist only in the image.
 * The Raft log is therefore moved aside too, even if it is intact, so that the leader knows what to resend
 * (docs/internals/consensus.md).
 */
async function openImageOrNew(deps: StoresDeps, disk: LogDisk): Promise<Machine> {
  const { host, env, setImageAside } = deps;
  try {
    return await openMachine(await host.openImage(), env);
  } catch (error) {
    if (!isDamaged(error) || setImageAside === undefined) throw error;
    await setLogAside(disk, { file: 'state image', offset: 0, index: 0, reason: error.message });
    await setImageAside();
    return openMachine(await host.openImage(), env);
  }
}

/** Not every image that cannot be opened is damaged: it may be locked, or the disk full. */
function isDamaged(error: unknown): error is ImageError {
  if (!(error instanceof ImageError)) return false;
  if (hasReason(error, 'state-damaged')) return true;
  for (let at: unknown = error.cause; at instanceof Error; at = at.cause) {
    if ('code' in at && at.code === 'LEVEL_CORRUPTION') return true;
  }
  return false;
}

const what_to_do =
  'no action is needed if the cluster has a leader: this host rejoins automatically (see skein raft status)';

/**
 * Returns the status warnings about damaged storage: one for each affected member, and another if there is no
 * leader.
 */
export function faultWarnings(
  status: Pick<CoreStatus, 'id' | 'leader' | 'faulty' | 'configuration'>,
  nodeName: (member: number) => string,
): readonly string[] {
  const { id, leader, faulty, configuration } = status;
  const lines = faulty.map((of) => {
    const name = nodeName(of.id);
    const whose = of.id === id ? `the storage of this host (${name})` : `the storage of node ${name}`;
    return (
      `${whose} is damaged: ${of.reason}. The node does not vote or count toward the quorum until it has rejoined with a ` +
      'new member ID. The leader does this automatically; see skein raft status'
    );
  });
  const { voters } = configuration;
  const sound = voters.filter((voter) => faulty.every((of) => of.id !== voter)).length;
  if (faulty.length > 0 && leader === 0) {
    const needed = Math.floor(voters.length / 2) + 1;
    lines.push(
      `there is no leader: storage is damaged on ${voters.length - sound} of ${voters.length} voters, ` +
        (sound < needed
          ? `which leaves ${sound} healthy where a quorum needs ${needed}`
          : `and ${needed} of the ${sound} healthy ones must be up and reach each other`),
    );
  }
  return lines;
}

/**
 * Pure rules for when the replicas of a disk are compared, and for which disk a node compares at the moment.
 */
import type { ReplicaComparison } from '../../../../config/disks/tables.ts';
import type { Disk } from '../../../../config/model.ts';

export const day_s = 86_400;
const retry_s = 3_600;

export interface Times {
  readonly interval_s: number;
  readonly wall_s: number;
  /**
   * The seconds since this agent last recorded a result or an error for the present pair of replicas, or
   * undefined if it remembers none. They are counted on the boot-time clock, so a wrong date does not affect
   * them.
   */
  readonly counted_s: number | undefined;
}

/**
 * Returns the seconds since the disk's comparison became due. The result is negative if it is not due yet.
 * @param is_wanted True if a node has requested a comparison of the disk.
 */
export function overdueBy(
  { ctime, mirror }: Pick<Disk, 'ctime' | 'mirror'>,
  last: ReplicaComparison | undefined,
  { interval_s, wall_s, counted_s }: Times,
  is_wanted = false,
): number {
  if (last?.error) return (counted_s ?? retry_s) - Math.min(retry_s, interval_s);
  if (is_wanted) return interval_s;
  // The disk's epoch, which counts changes in the state of its replicas, has changed since a difference was
  // found. A resync may have removed the difference, so the disk is due now.
  if (last !== undefined && last.differs_at !== null && last.epoch !== mirror?.epoch) return interval_s;
  const age_s = counted_s ?? wall_s - (last?.time ?? ctime);
  // If the recorded time is more than a day in the future, a clock is or was wrong. The age is then unknown,
  // so the disk is due now.
  return age_s < -day_s ? 0 : age_s - interval_s;
}

/** Lets a node take part in one comparison at a time, as a primary or as a secondary. */
export class Turn {
  #disk: string | null = null;
  #until_ms = 0;

  /**
   * Claims this node for comparing `disk`, and returns false if another disk holds the claim. A claim expires
   * unless it is renewed, because the primary node may have died.
   */
  claim(disk: string, now_ms: number, for_ms: number): boolean {
    if (this.#disk !== null && this.#disk !== disk && now_ms < this.#until_ms) return false;
    this.#disk = disk;
    this.#until_ms = now_ms + for_ms;
    return true;
  }
}

/**
 * The handshake of two DRBD devices: pure functions that decide whether they connect, resync or refuse the
 * connection.
 */
import type { ReplicaLink, ReplicationStatus } from '../../../../src/drivers/storage/replication.ts';
import { compareGenerations, type Volume } from './volume.ts';

export interface Side extends Pick<ReplicationStatus, 'role' | 'data'> {
  readonly volume: Volume;
  readonly link: ReplicaLink | null;
  /** Whether the device's host crashed while the device was primary. */
  readonly crashed: boolean;
}

/** After `refused`, both sides are standalone. */
export type Outcome<T extends Side> =
  | { readonly kind: 'connected' }
  | { readonly kind: 'resync'; readonly source: T; readonly target: T; readonly full: boolean }
  | { readonly kind: 'refused'; readonly why: string };

export const refused = (why: string) => ({ kind: 'refused', why }) as const;

export function shakeHands<T extends Side>(a: T, b: T): Outcome<T> {
  if (a.link?.two_primaries !== b.link?.two_primaries) return refused('only one side allows two primaries');
  if (a.link?.discard_local && b.link?.discard_local) return refused('both sides discard their data');
  if (a.role === 'primary' && b.role === 'primary' && !a.link?.two_primaries)
    return refused('both sides are primary');
  return compareData(a, b);
}

function compareData<T extends Side>(a: T, b: T): Outcome<T> {
  const sides = [a, b];
  if (sides.some(({ data }) => data === 'detached')) return { kind: 'connected' };
  const crashed = sides.filter((side) => side.crashed).map(({ volume }) => volume);
  const found = compareGenerations(a.volume, b.volume, crashed);
  if (found.kind === 'unrelated') return refused('unrelated data');
  const resync = (source: T, full: boolean): Outcome<T> => {
    const target = source === a ? b : a;
    if (source.data === 'inconsistent') return refused('the source is inconsistent');
    if (target.role === 'primary' && target.data !== 'inconsistent') return refused('the target is primary');
    return { kind: 'resync', source, target, full };
  };
  const whole = sides.filter(({ data }) => data !== 'inconsistent');
  if (whole.length === 1) return resync(whole[0]!, 'full' in found && found.full);
  if (found.kind === 'newer') return resync(found.source === a.volume ? a : b, found.full);
  if (found.kind === 'equal') return { kind: 'connected' };
  const keeping = sides.filter(({ link }) => link?.discard_local !== true);
  return keeping.length === 1 ? resync(keeping[0]!, false) : refused('split brain');
}

/**
 * Decides which disk of an instance gets which disk of a backup or a snapshot. A disk is known by its UUID,
 * its serial number, its role or its name. Its position counts only if nothing else is left of it, as after a
 * conversion by release 0.3.0. The functions have no side effects.
 */

import { diskSerial } from '../../../config/hypervisors/disk-serial.ts';
import type { Disk } from '../../../config/model.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { counted } from '../../../text/quantities.ts';
import { shorten, wrongInput } from '../../params.ts';
import type { OpError } from '../../types.ts';

type Saved = Pick<Disk, 'size'> & Partial<Pick<Disk, 'uuid' | 'name' | 'role'>>;
type Present = Saved & Partial<Pick<Disk, 'ctime' | 'serial_no' | 'mirror'>>;

/**
 * Maps disks of a backup to disks of the instance, or to `none`. Each disk is given by its index, its name or
 * its UUID.
 */
export type DiskMap = Readonly<Record<string, string>>;

/** For each saved disk, the index of the disk that it is written to, or null if it is left out. */
export type DiskMatch = readonly (number | null)[];

export interface MatchOptions {
  /**
   * - `whole`: every disk needs a partner, unless `map` is given. This is the default.
   * - `partial`: disks without a partner are left out.
   * - `in-order`: the present disks were created for the saved ones, in their order.
   */
  readonly mode?: 'whole' | 'partial' | 'in-order';
  /** The UUIDs of the disks that the guest did not have yet when it was saved. They need no partner. */
  readonly pending?: readonly string[] | undefined;
  /** Whether a saved disk still exists outside the instance, so that no present disk has replaced it. */
  readonly isDetached?: (uuid: string) => boolean;
  readonly map?: DiskMap | null | undefined;
}

/** Maps the indexes of saved disks to those of present disks. */
type Pairs = Map<number, number | null>;
type Test = (saved: Saved, present: Present) => boolean;

const hasSameUuid: Test = (a, b) => a.uuid !== undefined && a.uuid === b.uuid;
const hasSameSerial: Test = (a, b) =>
  diskSerial(a.uuid ?? '') !== '' && diskSerial(a.uuid ?? '') === diskSerial(b.uuid ?? '');
const hasSameRole: Test = (a, b) => a.role !== undefined && a.role === b.role;
const hasSameName: Test = (a, b) => Boolean(a.name) && a.name === b.name && a.role === b.role;

const label = (disks: readonly Saved[], at: number): string =>
  `disk ${at} (${disks[at]!.name ? `${disks[at]!.name}, ` : ''}${disks[at]!.size} MiB)`;

const dataIndexes = (disks: readonly Saved[], pending: readonly string[] = []): readonly number[] =>
  disks.flatMap(({ role, uuid = '' }, at) => (role === undefined && !pending.includes(uuid) ? at : []));

function chosenPairs(saved: readonly Saved[], present: readonly Present[], map: DiskMap): Pairs {
  const wrong = (text: string): OpError =>
    wrongInput(`invalid disk map: ${text}`, invalidParameter('disk_map'));
  function indexIn(disks: readonly Saved[], owner: string, ref: string): number {
    const found = disks.findIndex(({ uuid, name }, at) => [String(at), uuid, name].includes(ref));
    if (found < 0) throw wrong(`the ${owner} has no disk ${shorten(ref)}`);
    return found;
  }
  const pairs: Pairs = new Map();
  for (const [from, to] of Object.entries(map)) {
    const at = indexIn(saved, 'backup', from);
    const index = to === 'none' ? null : indexIn(present, 'instance', to);
    if (pairs.has(at)) throw wrong(`disk ${at} of the backup is given twice`);
    if (index !== null && [...pairs.values()].includes(index))
      throw wrong(`disk ${index} of the instance is given twice`);
    if (index !== null && saved[at]!.role !== present[index]!.role)
      throw wrong('a state disk can only be restored to a state disk of the same kind');
    pairs.set(at, index);
  }
  return pairs;
}

function pairBy(test: Test, saved: readonly Saved[], present: readonly Present[], pairs: Pairs): void {
  for (const [at, disk] of saved.entries()) {
    const taken = new Set(pairs.values());
    const index = present.findIndex((each, index) => !taken.has(index) && test(disk, each));
    if (!pairs.has(at) && index >= 0) pairs.set(at, index);
  }
}

/**
 * Whether the present data disks took the places of the saved ones, as in a conversion or when the instance
 * was re-created. Both replace all disks at once, and keep their order and their names.
 */
function areSuccessors(saved: readonly Saved[], present: readonly Present[]): boolean {
  if (saved.length !== present.length) return false;
  if (saved.length === 1) return true;
  if (saved.some((disk) => present.some((each) => hasSameUuid(disk, each) || hasSameSerial(disk, each))))
    return false;
  if (saved.some(({ name }, at) => (name ?? null) !== (present[at]!.name ?? null))) return false;
  // A mirrored disk that is detached and attached again is created again.
  if (present.some(({ ctime }) => ctime !== present[0]!.ctime)) return false;
  // Any other disk is only modified by that, and its size must then rule out that it has changed places.
  if (present.every(({ mirror, serial_no = 1 }) => mirror !== undefined || serial_no === 1)) return true;
  const unnamed = [...saved.keys()].filter((at) => !saved[at]!.name);
  const fits = (at: number, index: number): boolean => saved[at]!.size <= present[index]!.size;
  return unnamed.every((a) => unnamed.every((b) => a === b || !fits(a, b) || !fits(b, a)));
}

/** Explains which disks have no partner. The map in it is only an example, which leaves all of them alone. */
function ambiguity(
  saved: readonly Saved[],
  present: readonly Present[],
  pairs: Pairs,
  pending: readonly string[],
): OpError {
  const [had, has] = [dataIndexes(saved), dataIndexes(present, pending)];
  const later = dataIndexes(present).length - has.length;
  const note = later === 0 ? '' : `, not counting ${later} that its guest did not have at the time`;
  const open = [...saved.keys()].filter((at) => !pairs.has(at));
  const lost = open.filter((at) => had.includes(at));
  const free = has.filter((index) => ![...pairs.values()].includes(index));
  const problems = [
    had.length !== has.length &&
      `the backup has ${counted(had.length, 'disk')}, but the instance has ${has.length}${note}`,
    lost.length > 0 &&
      `no disk of the instance is known to be ${lost.map((at) => label(saved, at)).join(' or ')} of the backup`,
    ...open.map(
      (at) => saved[at]!.role && `the backup has a ${saved[at]!.role} state disk, but the instance has none`,
    ),
    free.length > 0 &&
      `the instance's ${free.map((index) => label(present, index)).join(' and ')} cannot be found in the backup`,
  ];
  const example = [...saved.keys()].map((at) => `${at}=${pairs.get(at) ?? 'none'}`).join(',');
  return wrongInput(
    `${problems.filter(Boolean).join('; ')}; restore it under a new name with --as, or give each disk of the backup a disk of the instance, or none to leave it out, as in --disk-map ${example} (disk_map)`,
    invalidParameter('disk_map'),
  );
}

/**
 * State disks (for firmware or TPM state) that only the instance has are left unchanged.
 * @throws OpError if the match is ambiguous, or if a disk is too small.
 */
export function matchDisks(
  saved: readonly Saved[],
  present: readonly Present[],
  { mode = 'whole', pending = [], isDetached = () => false, map = null }: MatchOptions = {},
): DiskMatch {
  const pairs = chosenPairs(saved, present, map ?? {});
  const is_chosen = pairs.size > 0;
  const identities = mode === 'in-order' ? [] : [hasSameUuid, hasSameSerial, hasSameName];
  for (const test of [...identities, hasSameRole]) pairBy(test, saved, present, pairs);
  if (mode === 'partial')
    return saved.map((disk, at) => {
      const partner = present[pairs.get(at) ?? -1];
      return partner && (hasSameUuid(disk, partner) || partner.size >= disk.size) ? pairs.get(at)! : null;
    });

  const [had, has] = [dataIndexes(saved), dataIndexes(present, pending)];
  const isReplaced = (): boolean =>
    !is_chosen &&
    !had.some((at) => pairs.has(at) && pairs.get(at) !== has[had.indexOf(at)]) &&
    !had.some((at) => isDetached(saved[at]!.uuid ?? '')) &&
    areSuccessors(
      had.map((at) => saved[at]!),
      has.map((index) => present[index]!),
    );
  if (mode === 'in-order' ? had.length === has.length : isReplaced())
    for (const [position, at] of had.entries()) pairs.set(at, has[position]!);
  const has_extra = has.some((index) => ![...pairs.values()].includes(index));
  if (pairs.size < saved.length || (has_extra && !is_chosen)) throw ambiguity(saved, present, pairs, pending);
  return saved.map(({ size }, at) => {
    const index = pairs.get(at) ?? null;
    if (index !== null && present[index]!.size < size)
      throw wrongInput(
        `disk ${index} has ${present[index]!.size} MiB, but the backup needs ${size} MiB; restore it under a new name instead`,
      );
    return index;
  });
}

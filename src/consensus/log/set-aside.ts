/**
 * Sets a damaged Raft log aside and starts a new, empty one. A marker file records the damage permanently.
 * While it exists, the member neither votes nor counts towards a quorum. The damaged files are only renamed,
 * and never modified. The files are created in this order:
 *
 *     faulty-N.new         the damage report, which shows that the procedure has begun
 *     damaged-N-NAME       the former file NAME
 *     segment-…, snapshot  the new log
 *     faulty-N             the renamed report, which shows that the new log may be used
 *
 * After a crash in between, the next start completes the procedure. Nothing relies on the new log before the
 * last step. The procedure cannot be undone. The marker is removed only with the whole directory, when the
 * host joins as a new member.
 */
import { empty_configuration } from '../core/configuration.ts';
import { snapshot_files } from '../snapshot/snapshot-file.ts';
import type { LogDisk, StorageFault } from '../types.ts';
import { beginLog } from './fresh-log.ts';
import { assessDamage, segmentNumber } from './log-recovery.ts';

const mark_pattern = /^faulty-(\d+)(\.new)?$/;
const damaged_pattern = /^damaged-(\d+)-/;
const longest_report_bytes = 65_536;

export type Damage = Pick<StorageFault, 'file' | 'offset' | 'index' | 'reason'>;

/**
 * Returns whether the file name shows that a log was damaged. No fresh log may be bootstrapped in such a
 * directory.
 */
export function tellsOfDamage(name: string): boolean {
  return mark_pattern.test(name) || damaged_pattern.test(name);
}

/** Describes the damage in one human-readable line. */
export function describeFault({ file, offset, index, reason }: Damage): string {
  const where = offset > 0 ? ` at offset ${offset}` : '';
  const which = index > 0 ? ` (log index ${index})` : '';
  return `${file}${where}${which}: ${reason}`;
}

/**
 * Durably marks the member as faulty, and leaves it with an empty log. It also works if the log is missing
 * because it was lost.
 */
export async function setLogAside(disk: LogDisk, damage: Damage): Promise<StorageFault> {
  const fault = { ...damage, ...(await assessDamage(disk)) };
  const n = newest(await disk.list()) + 1;
  const file = await disk.open(newMark(n));
  try {
    await file.truncate(0);
    await file.write(0, new TextEncoder().encode(`${JSON.stringify(fault)}\n`));
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.syncDirectory();
  await finish(disk, n, fault);
  return fault;
}

/**
 * Returns the newest damage report, or null if this log has never been damaged. It first completes a
 * set-aside that a crash has interrupted.
 */
export async function readFault(disk: LogDisk): Promise<StorageFault | null> {
  const names = await disk.list();
  const n = newest(names);
  if (n === 0) return null;
  if (!names.includes(newMark(n))) return (await readReport(disk, mark(n), names)) ?? lostReport(mark(n));
  const fault = await readReport(disk, newMark(n), names);
  if (fault === null && !names.some((name) => name.startsWith(`damaged-${n}-`))) {
    // The crash came before the report was durable. Nothing has been set aside yet, so opening the log will
    // find the damage again.
    await disk.remove(newMark(n));
    await disk.syncDirectory();
    return readFault(disk);
  }
  const known = fault ?? lostReport(newMark(n));
  await finish(disk, n, known);
  return known;
}

async function finish(disk: LogDisk, n: number, fault: StorageFault): Promise<void> {
  const names = await disk.list();
  const log_files = names.filter((name) => {
    return segmentNumber(name) !== null || snapshot_files.some((copy) => copy === name);
  });
  for (const name of log_files) {
    const aside = `damaged-${n}-${name}`;
    // If the file exists under both names, an earlier attempt has already begun the new log. That log was
    // never used, so it can be deleted.
    if (names.includes(aside)) await disk.remove(name);
    else await disk.rename(name, aside);
  }
  await disk.syncDirectory();
  await beginLog(disk, empty_configuration, { term: 0, vote: 0, ...fault.hard_state, commit: 0 });
  await disk.rename(newMark(n), mark(n));
  await disk.syncDirectory();
}

/**
 * Returns a substitute for an unreadable report. The marker file makes the member faulty, whatever its
 * content.
 */
function lostReport(file: string): StorageFault {
  const reason = 'the Raft log was found damaged earlier, and the damage report cannot be read';
  return { file, offset: 0, index: 0, good_to: 0, hard_state: null, reason };
}

/** Returns the report in this file, or null if the file is missing or unreadable. */
async function readReport(
  disk: LogDisk,
  name: string,
  names: readonly string[],
): Promise<StorageFault | null> {
  if (!names.includes(name)) return null;
  try {
    const bytes = await disk.read(name);
    if (bytes.length > longest_report_bytes) return null;
    const found: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return isFault(found) ? found : null;
  } catch (error) {
    const unreadable = error instanceof Error && 'code' in error && error.code === 'EIO';
    if (unreadable || error instanceof SyntaxError) return null;
    throw error;
  }
}

function isFault(found: unknown): found is StorageFault {
  if (typeof found !== 'object' || found === null) return false;
  const fields = new Map<string, unknown>(Object.entries(found));
  const numbers = (of: Map<string, unknown>, names: readonly string[]) =>
    names.every((name) => Number.isSafeInteger(of.get(name)) && Number(of.get(name)) >= 0);
  const hard_state = fields.get('hard_state');
  const state_fits =
    hard_state === null ||
    (typeof hard_state === 'object' &&
      numbers(new Map<string, unknown>(Object.entries(hard_state)), ['term', 'vote', 'commit']));
  return (
    numbers(fields, ['offset', 'index', 'good_to']) &&
    ['file', 'reason'].every((name) => typeof fields.get(name) === 'string') &&
    hard_state !== undefined &&
    state_fits
  );
}

function newest(names: readonly string[]): number {
  const numbers = names.map((name) => mark_pattern.exec(name) ?? damaged_pattern.exec(name));
  return Math.max(0, ...numbers.map((match) => Number(match?.[1] ?? 0)));
}

function mark(n: number): string {
  return `faulty-${n}`;
}

function newMark(n: number): string {
  return `faulty-${n}.new`;
}

/**
 * Describes the loss of a backup, a recovery point or an export that a newer one displaces, for the rule in
 * rule.ts. The replicated state does not list these copies, so the caller must just have read their folder.
 */

import type { Doubt } from './doubt-marks.ts';
import { doubtText } from './doubt-text.ts';
import { type Answer, judge, type Loss, type Permit, refusal, type Survivor } from './rule.ts';

export interface StoredCopy {
  readonly id: string;
  /** A copy can be displaced only by one of the same group, such as the backups of one instance. */
  readonly group: string;
  /** Why it cannot be restored, or null. */
  readonly problem: string | null;
  readonly doubt: Doubt | null;
}

/** A doubtful copy can displace only another doubtful one. */
const survivorFor = (
  lost: Pick<StoredCopy, 'doubt'>,
  text: string,
  id: string,
  doubt: Doubt | null,
): Survivor => ({
  id,
  node: '',
  generation: 0,
  text,
  place: { kind: 'backup' },
  defect: doubt !== null && lost.doubt === null ? refusal(doubtText(text, doubt)) : null,
});

const lossOf = (id: string, text: string, basis: Loss['basis'], remedy: string): Loss => ({
  copy: { id, node: '', generation: 0 },
  text,
  instance: '',
  owner_epoch: 0,
  basis,
  remedy,
});

const answerFor = ({ id, problem }: Pick<StoredCopy, 'id' | 'problem'>): Answer => ({
  id,
  node: '',
  generation: 0,
  owner_epoch: 0,
  problem,
});

/** Returns the permit for a backup that the user has named, or that has no data to restore. */
export const permitForBackup = (id: string, kind: 'asked' | 'empty'): Permit =>
  judge(lossOf(id, `backup ${id}`, { kind }, '')) as Permit;

/**
 * Judges each deletion that retention wants. The newest copy is judged first, so that it is the one that
 * stays if no other good one would.
 * @param copies Oldest first.
 */
export function judgeRetention(
  copies: readonly StoredCopy[],
  expired: readonly string[],
): { readonly permits: readonly Permit[]; readonly kept: readonly string[] } {
  const staying = copies.filter(({ id }) => !expired.includes(id));
  const usable = copies.filter(({ id, problem }) => expired.includes(id) && problem === null);
  const permits = expired
    .filter((id) => !usable.some((copy) => copy.id === id))
    .map((id) => permitForBackup(id, 'empty'));
  const kept: string[] = [];
  for (const copy of usable.toReversed()) {
    const others = staying.filter(({ group }) => group === copy.group);
    const parts = [others.map(({ id, doubt }) => survivorFor(copy, `backup ${id}`, id, doubt))];
    const loss = lossOf(copy.id, `backup ${copy.id}`, { kind: 'survivors', parts }, 'make a new backup');
    const verdict = judge(loss, others.map(answerFor));
    if (verdict.kind === 'permit') permits.push(verdict);
    else {
      staying.push(copy);
      kept.push(copy.id);
    }
  }
  return { permits, kept };
}

/**
 * Returns why a complete new export must not replace the present one, or null if it may.
 * @param is_asked Whether the user has asked to replace a good export with a doubtful one.
 */
export function exportRefusal(
  name: string,
  present: Doubt | null,
  next: Doubt | null,
  is_asked: boolean,
): string | null {
  const successor = survivorFor({ doubt: present }, 'the new one', 'new', next);
  const basis: Loss['basis'] = is_asked ? { kind: 'asked' } : { kind: 'survivors', parts: [[successor]] };
  const verdict = judge(lossOf(name, `the export of ${name}`, basis, ''), [
    answerFor({ id: 'new', problem: null }),
  ]);
  if (verdict.kind === 'permit') return null;
  return `the good export of ${name} is kept, because ${verdict.message}; export to another node, or add --replace-good-export (skein_replace_good_export)`;
}

/**
 * Tracks how much of the audit trail each member of a project (tenant) has filled today. Without a limit, one
 * member could push out all older records and then act unrecorded. The nodes that hold the trail count what
 * they store, and return the totals to the nodes that send them records.
 */
import type { AuditRecord } from './record.ts';
import { day_s, type Retention } from './retention.ts';

/** The part of the trail's size that one account may fill in a day. */
const daily_share = 1 / 128;
const max_accounts = 20_000;

/**
 * The bytes that have been stored for each account. An account is one user or one project's tokens, on one
 * day.
 */
export type Spent = readonly (readonly [account: string, bytes: number])[];

/** A project's tokens share one account, because its admins can create any number of them. */
export function accountOf({ user, project, time }: Pick<AuditRecord, 'user' | 'project' | 'time'>): string {
  const payer = project !== undefined && user.startsWith('token ') ? `project ${project}` : user;
  return `${Math.floor(time / day_s)} ${payer}`;
}

function raise(totals: Map<string, number>, account: string, bytes: number): void {
  totals.set(account, Math.max(bytes, totals.get(account) ?? 0));
  if (totals.size > max_accounts) totals.delete(totals.keys().next().value!);
}

export class Allowances {
  readonly #stored = new Map<string, number>();
  /**
   * For each account, the highest total that any node has reported. It may include records that this node has
   * not counted yet.
   */
  readonly #highest = new Map<string, number>();

  /**
   * Counts records that this node has stored for the first time, and returns the totals of their accounts.
   */
  count(records: readonly AuditRecord[]): Spent {
    const totals = new Map<string, number>();
    for (const record of records.filter(({ kind }) => kind !== 'refusal')) {
      const account = accountOf(record);
      const bytes = (this.#stored.get(account) ?? 0) + Buffer.byteLength(JSON.stringify(record));
      raise(this.#stored, account, bytes);
      totals.set(account, bytes);
    }
    this.learn([...totals]);
    return [...totals];
  }

  learn(spent: Spent): void {
    for (const [account, bytes] of spent) raise(this.#highest, account, bytes);
  }

  isUsedUp(account: string, { bytes }: Retention): boolean {
    return (this.#highest.get(account) ?? 0) > bytes * daily_share;
  }
}

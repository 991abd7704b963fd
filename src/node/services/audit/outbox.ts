/**
 * A bounded queue of audit records for one destination (the local disk or another node), which gets one batch
 * at a time.
 */

import { createQueue } from '../../../runtime/turns.ts';
import type { AuditRecord } from './record.ts';

const max_queued = 10_000;
const batch_records = 64;

export class Outbox {
  readonly #deliver: (records: readonly AuditRecord[]) => Promise<unknown>;
  readonly #onError: (error: Error) => void;
  readonly #queued: AuditRecord[] = [];
  readonly #batches = createQueue();
  /** Resolves when everything that was added so far is delivered or given up. */
  settled: Promise<void> = Promise.resolve();

  constructor(
    deliver: (records: readonly AuditRecord[]) => Promise<unknown>,
    onError: (error: Error) => void,
  ) {
    this.#deliver = deliver;
    this.#onError = onError;
  }

  add(record: AuditRecord): Promise<void> {
    if (this.#queued.length >= max_queued) this.#onError(new Error('too many records are waiting'));
    else if (this.#queued.push(record) === 1)
      this.settled = this.#batches.take(() => this.#drain().catch(this.#onError));
    return this.settled;
  }

  async #drain(): Promise<void> {
    const records = this.#queued.splice(0);
    while (records.length > 0) await this.#deliver(records.splice(0, batch_records));
  }
}

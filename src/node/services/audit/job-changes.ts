/**
 * Collects, for the audit trail, the old and new values of the settings that a job changes. An opcode holds
 * the lock of its object, so any change of that object while the opcode runs is attributed to it.
 */
import type { StateView } from '../../../config/api.ts';
import type { Job } from '../../../config/model.ts';
import type { ValueChange } from '../../../text/audit/actions.ts';
import { subjectOf, watchChanges } from './changes.ts';
import { actionOf, valuesOf } from './describe.ts';

export class JobChanges {
  readonly found: ValueChange[] = [];
  /**
   * The job as it was at the previous call. An opcode is only watched if it had not started then, because its
   * old values are unknown otherwise.
   */
  #seen: Job | undefined;
  #running: { readonly at: number; readonly finish: () => readonly ValueChange[] } | undefined;

  /**
   * Call this after each entry that changes the job. After a Raft snapshot the running opcode is dropped,
   * because the snapshot may also contain the changes of later jobs.
   */
  follow(state: StateView, job: Job, is_snapshot: boolean): void {
    if (is_snapshot) [this.#seen, this.#running] = [undefined, undefined];
    if (this.#running && job.ops[this.#running.at]?.end_timestamp !== null) {
      const prefix = prefixOf(job, this.#running.at);
      this.found.push(...this.#running.finish().map((change) => ({ ...change, name: prefix + change.name })));
      this.#running = undefined;
    }
    const at = job.ops.findIndex((op) => op.start_timestamp !== null && op.end_timestamp === null);
    if (this.#seen?.ops[at]?.start_timestamp === null) {
      const { input } = job.ops[at]!;
      this.#running = { at, finish: watchChanges(state, actionOf(input), input) };
    }
    this.#seen = job;
  }
}

/**
 * Returns the object's name as a prefix for its changed values if the job changes several objects, and
 * otherwise ''.
 */
function prefixOf({ ops }: Job, at: number): string {
  const names = ops.map(({ input }) => {
    const subject = subjectOf(actionOf(input), input);
    return subject && (valuesOf([input], subject[1])[0] ?? 'cluster');
  });
  return new Set(names.filter(Boolean)).size > 1 ? `${names[at]} ` : '';
}

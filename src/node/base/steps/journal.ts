/**
 * A durable record of the job steps that this node was asked to run. A step's key is written to disk before
 * the step runs, and its outcome afterwards. A second call with the same key waits for the first call, or
 * gets its recorded outcome. After a crash between the two writes, the step runs again, which is safe because
 * every verb (type of step) is idempotent. The records of a job are deleted when it has ended in the applied
 * state.
 */
import type { ErrorInfo } from '../../../errors/error-info.ts';
import type { StepKey } from '../../../ops/types.ts';
import type { Records } from '../host/host.ts';

export type Outcome =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly message: string; readonly info?: ErrorInfo };

/**
 * The verb and arguments that would undo a step, and the generation of the cluster in which the step ran.
 * Each forced recovery of the cluster starts a new generation.
 */
export interface Undo {
  readonly verb: string;
  readonly args: unknown;
  readonly generation: number;
}

interface JournalRecord {
  readonly key: StepKey;
  readonly verb: string;
  readonly outcome: Outcome | null;
  /** Undefined if the step has nothing to undo. */
  readonly undo?: Undo;
}

export interface Journal {
  /**
   * Runs `act` once per key, even across restarts. `act` must not reject for a reason that a retry with the
   * same key should not see.
   */
  once(key: StepKey, verb: string, act: () => Promise<Outcome>, undo?: Undo): Promise<Outcome>;
  /**
   * Returns the undo actions of all steps of a job that have started on this node, whatever their outcome.
   */
  undos(job: number): readonly Undo[];
  /**
   * Deletes the records of a job that has ended. While one of its steps runs, it does nothing and returns
   * false, and the caller must retry.
   */
  forget(job: number): Promise<boolean>;
  /** Returns the IDs of the jobs that have records in this journal. */
  jobs(): readonly number[];
  running(): number;
}

const fileName = (key: StepKey) => `${key.job}.${key.op}.${key.step}${key.undo ? '.undo' : ''}.json`;

export async function openJournal(records: Records): Promise<Journal> {
  const done = new Map<string, Outcome>();
  const undos = new Map<string, Undo>();
  const running = new Map<string, Promise<Outcome>>();
  const by_job = new Map<number, Set<string>>();
  /**
   * The deletions in progress, by job. A step that is requested again waits for them, so that they cannot
   * delete its new file.
   */
  const forgetting = new Map<number, Promise<void>>();
  const remember = (key: StepKey) => {
    const names = by_job.get(key.job) ?? new Set();
    names.add(fileName(key));
    by_job.set(key.job, names);
  };
  for (const name of await records.list()) {
    if (!name.endsWith('.json')) {
      await records.remove(name);
      continue;
    }
    const record = (await records.read(name)) as JournalRecord;
    remember(record.key);
    if (record.outcome) done.set(name, record.outcome);
    if (record.undo) undos.set(name, record.undo);
  }

  async function run(
    name: string,
    key: StepKey,
    verb: string,
    act: () => Promise<Outcome>,
    undo: Undo | undefined,
  ): Promise<Outcome> {
    await forgetting.get(key.job);
    const record = { key, verb, ...(undo === undefined ? {} : { undo }) };
    await records.write(name, { ...record, outcome: null } satisfies JournalRecord);
    if (undo !== undefined) undos.set(name, undo);
    const outcome = await act();
    await records.write(name, { ...record, outcome } satisfies JournalRecord);
    done.set(name, outcome);
    return outcome;
  }

  async function removeFiles(names: ReadonlySet<string>): Promise<void> {
    for (const name of names) {
      done.delete(name);
      undos.delete(name);
      await records.remove(name);
    }
  }

  return {
    once(key, verb, act, undo) {
      const name = fileName(key);
      const finished = done.get(name);
      if (finished) return Promise.resolve(finished);
      const under_way = running.get(name);
      if (under_way) return under_way;
      remember(key);
      const promise = run(name, key, verb, act, undo).finally(() => running.delete(name));
      running.set(name, promise);
      return promise;
    },
    undos: (job) =>
      [...(by_job.get(job) ?? [])].map((name) => undos.get(name)).filter((undo) => undo !== undefined),
    async forget(job) {
      const names = by_job.get(job) ?? new Set<string>();
      for (const name of names) if (running.has(name)) return false;
      by_job.delete(job);
      const removal = removeFiles(names).finally(() => forgetting.delete(job));
      forgetting.set(job, removal);
      await removal;
      return true;
    },
    jobs: () => [...by_job.keys()],
    running: () => running.size,
  };
}

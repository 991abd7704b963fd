/**
 * Merges the records of the audit trail into actions, so that the submission and the end of a job appear as
 * one entry.
 */

export interface ValueChange {
  readonly name: string;
  readonly old: string | null;
  readonly new: string | null;
}

/** The fields of a record that its readers need. Earlier releases write neither `summary` nor `changes`. */
export interface Action
  extends Readonly<Record<'id' | 'kind' | 'user' | 'address' | 'node' | 'action' | 'result', string>> {
  readonly time: number;
  readonly objects: readonly string[];
  readonly project?: string | undefined;
  readonly details: Readonly<Record<string, string>>;
  readonly job: number | null;
  readonly count: number;
  readonly summary?: readonly string[] | undefined;
  readonly changes?: readonly ValueChange[] | undefined;
}

/**
 * The submission and the end of a job are dated by different clocks, so a short job may seem to end before it
 * was submitted.
 */
const clock_slack_s = 600;

const isSubmission = ({ result }: Action): boolean => result === 'submitted';
const sizeOf = ({ action, summary }: Action): number => `${action}${summary}`.length;

/**
 * Joins the submissions and ends that have one job number. A recovered cluster may reuse a number, so these
 * can be the records of several jobs.
 */
function joinJob(records: readonly Action[]): readonly Action[] {
  // A project (tenant) that has lost an instance gets a second, shorter record of the job's end. The sort
  // order makes the longer record win.
  const ended = records
    .filter((record) => !isSubmission(record))
    .sort((a, b) => a.time - b.time || sizeOf(a) - sizeOf(b));
  const ends = new Map(ended.map((record) => [record.time, record]));
  const open = new Map<string, Action>();
  for (const submission of records.filter(isSubmission)) {
    const { user, address, node, action, time } = submission;
    const end = [...ends.values()].find(
      (each) =>
        each.action === action &&
        each.time > time - clock_slack_s &&
        (each.user === user || /^(cluster|$)/.test(each.user)),
    );
    const summary = end?.summary ?? submission.summary;
    if (end) ends.set(end.time, { ...end, user, address, node, summary });
    else open.set(`${user} ${action} ${submission.objects}`, submission);
  }
  return [...ends.values(), ...open.values()];
}

/**
 * Merges the records of each job into one action, with the time and result of the job's end and the client
 * that submitted it. The newest action comes first.
 */
export function actionsOf(records: readonly Action[]): readonly Action[] {
  const groups = Map.groupBy(records, ({ kind, job }) => (kind === 'job' ? job : null));
  return [...groups]
    .flatMap(([job, some]) => (job === null ? some : joinJob(some)))
    .sort((a, b) => b.time - a.time);
}

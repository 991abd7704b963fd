/**
 * Reads a job's reason trail, which is Ganeti's list of who requested the job and why. Ganeti's queue also
 * adds an entry for each opcode. Skein computes these entries from the job instead of storing them.
 */

export type ReasonTrail = readonly (readonly [source: string, reason: string, time_ns: number])[];

export interface SubmittedJob {
  readonly id: number;
  readonly ops: readonly { readonly input: { readonly OP_ID: string } }[];
  readonly received_timestamp: number;
}

/** Returns the reason trail entries that Ganeti's queue would add for the job's opcodes, in order. */
export function opcodeReasons(job: SubmittedJob): ReasonTrail {
  return job.ops.map(({ input }, index) => [
    `gnt:opcode:${input.OP_ID.replace(/^OP_/, '').toLowerCase()}`,
    `job=${job.id};index=${index}`,
    Math.round(job.received_timestamp * 1e9),
  ]);
}

/**
 * The `source` of the trail entry that names the API token with which a job was submitted. Clients of the
 * remote API cannot choose sources, so they cannot forge this entry.
 */
export const token_source = 'skein:token';
/**
 * The `source` of the trail entry that names the submitting user: `user_source` for a user who is stored in
 * the cluster, and `file_user_source` for one who is defined in the remote API's users file.
 */
export const user_source = 'skein:user';
export const file_user_source = 'skein:file';
/** The `source` of the trail entry that names the Unix user who ran a command on a node. */
export const local_source = 'skein:local';

/** Whether the job came from a token or a user, whose rights may be limited to objects with certain names. */
export function hasLimitedSubmitter(reason: ReasonTrail): boolean {
  return reason.some(([source]) => source === token_source || source === user_source);
}

/**
 * Returns who submitted a job, such as `user alice`, `token ci`, `file bob` or `local root`. Returns '' if
 * the cluster itself did. The first matching entry is used, because the entries that were supplied with an
 * opcode come later.
 */
export function submitterOf(reason: ReasonTrail): string {
  const sources = [token_source, user_source, file_user_source, local_source];
  const [source, text] = reason.find(([from]) => sources.includes(from)) ?? [];
  if (source === undefined || text === undefined) return '';
  // The name of a token or a user is followed by its UUID.
  return `${source.slice('skein:'.length)} ${source === local_source ? text : text.split(' ')[0]}`;
}

/**
 * The `source` of the trail entry that has the UUID and the name of the object, such as an instance, on which
 * the job acts.
 */
export const name_source = 'skein:object';

/**
 * Returns the name that the job's object had when the job was submitted, keyed by the object's UUID. The
 * result is empty if no name was recorded.
 */
export function recordedNames({
  reason,
}: {
  readonly reason: ReasonTrail;
}): Readonly<Record<string, string>> {
  const [, uuid, name] =
    /^([\da-f-]{36}) (.+)$/.exec(reason.findLast(([source]) => source === name_source)?.[1] ?? '') ?? [];
  return uuid && name ? { [uuid]: name } : {};
}

/**
 * Returns the job with its object's name in place of the UUID, for display only. The permission check has
 * replaced the name that the user gave with that UUID.
 */
export function withNames<T extends SubmittedJob & { readonly reason: ReasonTrail }>(job: T): T {
  const [[uuid, name] = []] = Object.entries(recordedNames(job));
  if (name === undefined) return job;
  const named = (input: object): object =>
    Object.fromEntries(Object.entries(input).map(([key, value]) => [key, value === uuid ? name : value]));
  return { ...job, ops: job.ops.map((op) => ({ ...op, input: named(op.input) })) };
}

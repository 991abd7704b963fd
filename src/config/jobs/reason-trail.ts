/**
 * Ganeti's queue adds a line to the reasons of each opcode. All of it follows from the job, so it is not
 * kept.
 */

export type ReasonTrail = readonly (readonly [source: string, reason: string, time_ns: number])[];

export interface SubmittedJob {
  readonly id: number;
  readonly ops: readonly { readonly input: { readonly OP_ID: string } }[];
  readonly received_timestamp: number;
}

/** That of each of its opcodes, in order. */
export function opcodeReasons(job: SubmittedJob): ReasonTrail {
  return job.ops.map(({ input }, index) => [
    `gnt:opcode:${input.OP_ID.replace(/^OP_/, '').toLowerCase()}`,
    `job=${job.id};index=${index}`,
    Math.round(job.received_timestamp * 1e9),
  ]);
}

/**
 * The source of the line that names the token by which a job came. No client of the remote API can choose
 * sources.
 */
export const token_source = 'skein:token';
/** The same for a user of the cluster, and for a user of the users file. */
export const user_source = 'skein:user';
export const file_user_source = 'skein:file';
/** The source of the line that names the Unix user who ran a command on a node. */
export const local_source = 'skein:local';

/** Whether the job came from a token or a user, whose rights may be limited to some names. */
export function hasLimitedSubmitter(reason: ReasonTrail): boolean {
  return reason.some(([source]) => source === token_source || source === user_source);
}

/**
 * Who submitted a job, such as `user alice`, `token ci`, `file bob` or `local root`; empty if the cluster
 * did. The first such line counts, because the reasons that an opcode brings along come later.
 */
export function submitterOf(reason: ReasonTrail): string {
  const sources = [token_source, user_source, file_user_source, local_source];
  const [source, text] = reason.find(([from]) => sources.includes(from)) ?? [];
  if (source === undefined || text === undefined) return '';
  // The name of a token or a user is followed by its UUID.
  return `${source.slice('skein:'.length)} ${source === local_source ? text : text.split(' ')[0]}`;
}

/** The source of the line that has the UUID and the name of the job's object. */
export const name_source = 'skein:object';

/** The name that the job's object had when the job was submitted, by its UUID. */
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
 * For display only. The check of rights has replaced the name that the user gave with a UUID, and this puts
 * it back.
 */
export function withNames<T extends SubmittedJob & { readonly reason: ReasonTrail }>(job: T): T {
  const [[uuid, name] = []] = Object.entries(recordedNames(job));
  if (name === undefined) return job;
  const named = (input: object): object =>
    Object.fromEntries(Object.entries(input).map(([key, value]) => [key, value === uuid ? name : value]));
  return { ...job, ops: job.ops.map((op) => ({ ...op, input: named(op.input) })) };
}

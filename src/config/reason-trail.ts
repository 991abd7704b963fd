/** Ganeti's queue adds a line to the reasons of each opcode. All of it follows from the job, so it is not kept. */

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

/** The source of the line that names the token by which a job came. No client of the remote API can choose sources. */
export const token_source = 'skein:token';
/** The same for a user of the cluster, and for a user of the users file. */
export const user_source = 'skein:user';
export const file_user_source = 'skein:file';

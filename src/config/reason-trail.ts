/** Ganeti's queue adds a line to the reasons of each opcode. All of it follows from the job, so it is not kept. */
import type { Job } from './model.ts';

/** That of each of its opcodes, in order. */
export function opcodeReasons(job: Pick<Job, 'id' | 'ops' | 'received_timestamp'>): Job['reason'] {
  return job.ops.map(({ input }, index) => [
    `gnt:opcode:${input.OP_ID.replace(/^OP_/, '').toLowerCase()}`,
    `job=${job.id};index=${index}`,
    Math.round(job.received_timestamp * 1e9),
  ]);
}

/** The source of the line that names the token by which a job came. No client of the remote API can choose sources. */
export const token_source = 'skein:token';

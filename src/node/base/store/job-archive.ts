/**
 * Stores the jobs that have been removed from the replicated state on this host's disk, as one line of JSON
 * per job, in files of 100 job IDs each. The archive is only a history for users, and no decision depends on
 * it. Therefore nothing is synced, no caller waits for a write, and a failed write only logs a warning. One
 * write and one read run at a time, so a hung disk blocks at most two threads.
 */

import { appendFile, mkdir, open, readdir, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import type { Job } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { within } from '../../../runtime/within.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { ApiFailure } from '../api/api-server.ts';
import { type Pace, unpaced } from '../api/request-scheduler.ts';
import { countFileAges } from './file-ages.ts';

type Wanted = (job: Job) => boolean | Promise<boolean>;
/** Runs a file system call after the pending calls of other reads. */
type InTurn = <T>(act: () => Promise<T>) => Promise<T>;

export interface JobArchive {
  /** Queues a job for writing. It returns at once and never throws. */
  add(job: Job): void;
  /**
   * Returns the jobs that match `wanted`, among all that were added before the call.
   * @param ids The IDs to look for, or null to search all jobs.
   * @throws If too many jobs match, or if the search takes too long.
   */
  read(ids: readonly number[] | null, wanted: Wanted, pace?: Pace): Promise<readonly Job[]>;
  /** Writes the queued jobs, unless that takes too long. It never rejects. */
  close(): Promise<void>;
}

const default_limits = {
  /** The same retention time as in Ganeti. */
  keep_s: 21 * 86_400,
  total_bytes: 256 * bytes_per_mib,
  /** Nothing is archived if less space than this is free, because the Raft log needs the remaining space. */
  spare_bytes: 256 * bytes_per_mib,
  job_chars: bytes_per_mib,
  answer_chars: 16 * bytes_per_mib,
  unwritten_jobs: 5_000,
  waiting_reads: 256,
};
const jobs_per_file = 100;
const piece_bytes = 64 * 1024;
const prune_every_ms = 3_600_000;
const read_timeout_ms = 20_000;
const close_timeout_ms = 2_000;

const fileOf = (id: number): number => Math.floor(id / jobs_per_file) * jobs_per_file;

/** @param dir It is created when the first job is added. */
export function openJobArchive(
  dir: string,
  env: Pick<Env, 'after' | 'log' | 'now_ms' | 'wall_s'>,
  other_limits: Partial<typeof default_limits> = {},
): JobArchive {
  const limits = { ...default_limits, ...other_limits };
  const pathOf = (file: number) => join(dir, `${file}.jsonl`);
  const countAges = countFileAges(join(dir, 'ages.json'), env.now_ms);
  const unwritten: Job[] = [];
  const writes = createQueue();
  // Reads take turns piece by piece, so that a long search does not hold up the request for one job.
  const inTurn: InTurn = createQueue().take;
  let waiting_reads = 0;
  let unpruned_chars = 0;
  let next_warning_ms = 0;
  const pruning = startTask(env, 'job-archive-pruning', {
    every_ms: prune_every_ms,
    on_failure: warn,
    run: () => writes.take(prune),
  });

  function warn({ message }: Error): void {
    if (env.now_ms() < next_warning_ms) return;
    next_warning_ms = env.now_ms() + prune_every_ms;
    env.log('warn', 'the job archive is incomplete', { dir, error: message });
  }

  /** Returns the first job ID of each file, newest first. */
  async function files(): Promise<readonly number[]> {
    const names = (await unlessGone(readdir(dir))) ?? [];
    return names
      .flatMap((name) => /^(\d+)\.jsonl$/.exec(name)?.[1] ?? [])
      .map(Number)
      .sort((a, b) => b - a);
  }

  async function prune(): Promise<void> {
    unpruned_chars = 0;
    const sizes = new Map<string, number>();
    for (const file of await files()) sizes.set(`${file}`, (await stat(pathOf(file))).size);
    const ageOf = await countAges(sizes);
    let total_bytes = 0;
    for (const [file, size] of sizes) {
      total_bytes += size;
      if (total_bytes > limits.total_bytes || ageOf(file) > limits.keep_s) await rm(pathOf(Number(file)));
    }
  }

  async function write(): Promise<void> {
    const jobs = unwritten.splice(0);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const { bavail, bsize } = await statfs(dir);
    let available_bytes = bavail * bsize - limits.spare_bytes;
    for (const job of jobs) {
      if (pruning.signal.aborted) return;
      // The newline comes first, so that it terminates any incomplete line that a crash has left.
      const line = `\n${lineOf(job, limits.job_chars)}`;
      available_bytes -= Buffer.byteLength(line);
      if (available_bytes < 0)
        throw new Error(`less than ${limits.spare_bytes / bytes_per_mib} MiB are free`);
      await appendFile(pathOf(fileOf(job.id)), line, { mode: 0o600 });
      unpruned_chars += line.length;
      if (unpruned_chars > limits.total_bytes / 32) await prune();
    }
  }

  async function scan(ids: readonly number[] | null, wanted: Wanted, until_ms: number, pace: Pace) {
    await writes.settled();
    const named = ids && new Set(ids);
    const found = new Map<number, Job>();
    let chars = 0;
    for (const file of ids === null ? await inTurn(files) : new Set(ids.map(fileOf))) {
      if (env.now_ms() > until_ms) throw new Error('reading the job archive took too long');
      await eachLine(pathOf(file), inTurn, async (line) => {
        await pace();
        const job = jobOf(line);
        if (job === null) return warn(new Error(`a line of ${pathOf(file)} is damaged`));
        // If an ID appears twice, the later line wins. Replaying the Raft log archives jobs again, and a
        // recovered cluster reuses job IDs.
        found.delete(job.id);
        if (named?.has(job.id) === false || !(await wanted(job))) return;
        found.set(job.id, job);
        chars += line.length;
        if (chars > limits.answer_chars)
          throw new ApiFailure(
            'invalid',
            `too many archived jobs match (at least ${found.size}): use a narrower filter`,
            `skein job list --archived 'id >= ${file + jobs_per_file}'`,
          );
        await pace(line.length);
      });
    }
    return [...found.values()];
  }

  return {
    add(job) {
      if (pruning.signal.aborted) return;
      if (unwritten.length >= limits.unwritten_jobs) return warn(new Error('the disk is too slow'));
      if (unwritten.push(job) === 1) writes.take(write).catch(warn);
    },
    async read(ids, wanted, pace = unpaced) {
      if (waiting_reads >= limits.waiting_reads)
        throw new ApiFailure(
          'unavailable',
          `the job archive is busy (${waiting_reads} requests are waiting)`,
        );
      waiting_reads += 1;
      const until_ms = env.now_ms() + read_timeout_ms;
      const found = scan(ids, wanted, until_ms, pace).finally(() => {
        waiting_reads -= 1;
      });
      return within(env.after, found, read_timeout_ms, 'reading the job archive');
    },
    async close() {
      await within(env.after, writes.settled(), close_timeout_ms, 'writing').catch(warn);
      pruning.stop();
    },
  };
}

/**
 * Serializes a job. If it is too large, the parameters, logs and results of its opcodes are dropped, and
 * their IDs, times and statuses are kept.
 */
function lineOf(job: Job, max_chars: number): string {
  const whole = JSON.stringify(job);
  if (whole.length <= max_chars) return whole;
  const result = 'too large for the archive';
  const ops = job.ops.map((op) => ({ ...op, input: { OP_ID: op.input.OP_ID }, log: [], result }));
  return JSON.stringify({ ...job, ops });
}

/** Returns null if the line is damaged. */
function jobOf(line: string): Job | null {
  try {
    const job = JSON.parse(line) as Job;
    return Number.isSafeInteger(job.id) && Array.isArray(job.ops) ? job : null;
  } catch {
    return null;
  }
}

/** Calls `take` for each line. The file is read in pieces, so that the agent can do other work in between. */
async function eachLine(path: string, inTurn: InTurn, take: (line: string) => Promise<void>): Promise<void> {
  const handle = await inTurn(() => unlessGone(open(path)));
  if (handle === null) return;
  try {
    const decoder = new StringDecoder();
    const buffer = Buffer.allocUnsafe(piece_bytes);
    let rest = '';
    for (;;) {
      const { bytesRead } = await inTurn(() => handle.read(buffer, 0, piece_bytes, null));
      if (bytesRead === 0) break;
      const lines = `${rest}${decoder.write(buffer.subarray(0, bytesRead))}`.split('\n');
      rest = lines.pop()!;
      for (const line of lines) if (line !== '') await take(line);
    }
    if (rest !== '') await take(rest);
  } finally {
    await inTurn(() => handle.close());
  }
}

/** Resolves with null if the file does not exist. */
export function unlessGone<T>(act: Promise<T>): Promise<T | null> {
  return act.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
}

/**
 * `skein lab torture`: a consistency test for a lab, which is a test cluster on one machine. Clients read and
 * write registers (single values in the replicated state) through all nodes while faults are injected. Then
 * all faults are removed, every register is read, and the history of operations is checked for
 * linearizability. It signals only the lab's processes, and undoes every fault even if it is interrupted. The
 * registers are removed afterwards, unless a violation was found and they are needed for inspection.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import type { Command } from 'commander';
import { parseWhole } from '../options/key-values.ts';
import { exit_status } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import type { Lab, LabLog } from './lab.ts';
import { in_flight, type RunContext, readSurely, runClient } from './torture/clients.ts';
import {
  type Fault,
  type FaultKind,
  faultKinds,
  healAll,
  hurt,
  type Pause,
  untilAllAgree,
} from './torture/nemesis.ts';
import { formatRecord, type HistoryRecord, judgeFile } from './torture/oracle.ts';
import { initial_value, makeRegisters, type Register, removeRegisters } from './torture/registers.ts';
import { isBreach, reportLines, type TortureReport } from './torture/report.ts';
import { Tally } from './torture/tally.ts';

export type { TortureReport } from './torture/report.ts';

export interface TortureOptions {
  readonly seconds: number;
  /** The path of the history file. An existing file is overwritten. */
  readonly history: string;
  /** The number of clients. The default is 16. */
  readonly clients?: number;
  readonly seed?: number;
  readonly faults?: boolean;
  /** Ends the run early. The history up to that point is still checked. */
  readonly signal?: AbortSignal;
  readonly log?: LabLog;
}

const register_count = 32;
const default_clients = 16;
/**
 * Runs longer than this have longer pauses between faults, because elections would otherwise take up most of
 * the time.
 */
const max_short_run_s = 120;
const long_run_calm = 5;
const flush_chars = 65_536;

/**
 * Returns a seeded random number generator (mulberry32). The same seed repeats a run as far as the machine's
 * timing allows.
 */
function seeded(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let x = Math.imul(state ^ (state >>> 15), state | 1);
    x ^= x + Math.imul(x ^ (x >>> 7), x | 61);
    return ((x ^ (x >>> 14)) >>> 0) / 2 ** 32;
  };
}

const nowUs = (): number => Math.round(performance.now() * 1000);

/** Returns a sleep function that resolves early when the run ends. */
function pauseUntil(signal: AbortSignal): Pause {
  return (ms) =>
    new Promise((resolve) => {
      if (signal.aborted) return resolve();
      const done = (): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', done);
        resolve();
      };
      const timer = setTimeout(done, ms);
      signal.addEventListener('abort', done);
    });
}

/**
 * Writes the history file in chunks. The writes are synchronous, so a disk that cannot keep up slows the
 * clients down.
 */
class HistoryFile {
  readonly #file: number;
  #text = '';

  constructor(path: string) {
    this.#file = openSync(path, 'w', 0o644);
  }

  add(record: HistoryRecord): void {
    this.#text += formatRecord(record);
    if (this.#text.length >= flush_chars) this.#flush();
  }

  close(): void {
    this.#flush();
    closeSync(this.#file);
  }

  #flush(): void {
    writeSync(this.#file, this.#text);
    this.#text = '';
  }
}

interface Run {
  readonly lab: Lab;
  readonly options: TortureOptions;
  readonly seed: number;
  readonly registers: readonly Register[];
  readonly tally: Tally;
  readonly faults: Partial<Record<FaultKind, number>>;
}

/**
 * Runs the clients and the faults until the time is up. Then it removes all faults, waits until all nodes
 * agree, and reads every register through every node.
 */
async function runAll(
  run: Run,
  file: HistoryFile,
): Promise<{ readonly state: string; readonly seconds: number }> {
  const { lab, options, registers, tally, faults } = run;
  const stop = new AbortController();
  const ended = (): boolean => stop.signal.aborted;
  const pause = pauseUntil(stop.signal);
  const clients = options.clients ?? default_clients;
  const start_us = nowUs();
  let counting = true;
  let last_value = initial_value;
  let last_client = 0;
  const context: RunContext = {
    nodes: lab.nodes,
    registers,
    random: seeded(run.seed),
    now_us: nowUs,
    pause,
    ended,
    record: (record) => {
      if (counting) tally.add(record);
      file.add(record);
    },
    onError: (code) => tally.error(code),
    nextValue: () => ++last_value,
    nextClient: () => ++last_client,
    seen: new Map(),
  };
  const timer = setTimeout(() => stop.abort(), options.seconds * 1000);
  const end = (): void => stop.abort();
  options.signal?.addEventListener('abort', end);
  if (options.signal?.aborted) end();
  // If one task fails, the others are stopped.
  const until = (work: Promise<void>): Promise<void> => work.finally(end);
  const nemesis = {
    random: seeded(run.seed ^ 0x5bd1e995),
    pause,
    ended,
    calm: options.seconds > max_short_run_s ? long_run_calm : 1,
    onFault: ({ kind, node }: Fault) => {
      faults[kind] = (faults[kind] ?? 0) + 1;
      options.log?.(`${kind} ${node}`);
    },
  };
  const work = Array.from({ length: clients }, (_, at) => until(runClient(context, at)));
  if (options.faults !== false) work.push(until(hurt(lab, nemesis)));
  const results = await Promise.allSettled(work);
  clearTimeout(timer);
  options.signal?.removeEventListener('abort', end);
  const seconds = (nowUs() - start_us) / 1_000_000;
  tally.end(nowUs());
  counting = false;
  await healAll(lab);
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  const state = await untilAllAgree(lab);
  for (const node of lab.nodes)
    await Promise.all(registers.map((register) => readSurely(context, node, register)));
  return { state, seconds };
}

/**
 * Runs the test. A consistency violation is returned in the report and is not thrown.
 * @throws CliError if the lab is not in a state to run the test, or does not recover from the faults
 */
export async function tortureLab(lab: Lab, options: TortureOptions): Promise<TortureReport> {
  const seed = options.seed ?? 1;
  const log = options.log ?? (() => undefined);
  await untilAllAgree(lab);
  log(`creating ${register_count} stopped instances to use as test registers`);
  const registers = await makeRegisters(lab, register_count);
  if (options.faults !== false && !lab.record.namespaces)
    log('no network namespaces (not root): injecting only process faults, no network faults');
  const file = new HistoryFile(options.history);
  const run: Run = { lab, options, seed, registers, tally: new Tally(nowUs()), faults: {} };
  if (options.faults !== false) for (const kind of faultKinds(lab)) run.faults[kind] = 0;
  let end: { readonly state: string; readonly seconds: number };
  try {
    end = await runAll(run, file);
  } finally {
    file.close();
  }
  log('checking the history');
  const verdict = await judgeFile(options.history, initial_value);
  const summary = run.tally.summary();
  const report: TortureReport = {
    ...summary,
    ...end,
    seed,
    clients: options.clients ?? default_clients,
    faults: run.faults,
    acknowledged_per_second: Math.round(summary.acknowledged / end.seconds),
    lost: verdict.lost.length,
    judged: verdict.operations,
    linearizable: verdict.linearizable,
    history: options.history,
  };
  if (!isBreach(report)) await removeRegisters(lab, registers);
  return report;
}

export interface TortureCommandOptions {
  readonly seconds: string;
  readonly history: string;
  readonly clients: string;
  readonly seed: string;
  readonly faults: boolean;
}

/** Runs the command on an open lab. The exit status is 1 if consistency was violated. */
export async function torture(session: Session, lab: Lab, options: TortureCommandOptions): Promise<number> {
  const { terminal } = session;
  const stop = new AbortController();
  const undo = terminal.onInterrupt(() => stop.abort());
  try {
    const report = await tortureLab(lab, {
      seconds: parseWhole(options.seconds, '--seconds', 1),
      history: options.history,
      clients: parseWhole(options.clients, '--clients', 1),
      seed: parseWhole(options.seed, '--seed'),
      faults: options.faults,
      signal: stop.signal,
      log: (line) => terminal.err(`${line}\n`),
    });
    if (session.globals.json) session.printJson(report);
    else session.printLines(reportLines(report));
    return isBreach(report) ? exit_status.failure : exit_status.ok;
  } finally {
    undo();
  }
}

/** Adds the command's description and options, except `--dir`, which the caller adds. */
export function describeTorture(command: Command): Command {
  return command
    .description('inject faults under client load, then check consistency')
    .requiredOption('--seconds <n>', 'test duration in seconds')
    .requiredOption('--history <file>', 'file that receives every operation as a JSON line')
    .option(
      '--clients <n>',
      `number of clients, each with ${in_flight} concurrent operations`,
      String(default_clients),
    )
    .option('--seed <n>', 'random seed', '1')
    .option('--no-faults', 'run the clients without injecting faults');
}

/** The main loop of the random walk: it chooses an operation, runs it, checks everything, and repeats. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CleanUp } from '../cluster/support.ts';
import { checkAll } from './checks/all.ts';
import { Dice, NothingToPick } from './dice.ts';
import { chooseFault } from './faults.ts';
import { bootSector } from './guest.ts';
import { image_names, installsWith, writeMedia } from './media.ts';
import { operations } from './operations/all.ts';
import { addImage } from './operations/instances.ts';
import { addPool } from './operations/pools.ts';
import { type SiteName, sites } from './sites/all.ts';
import { type Operation, Walk } from './walk.ts';

export interface WalkOptions {
  readonly on: SiteName;
  readonly seed: number;
  readonly steps: number;
  /** No step begins after this time, which includes the start of the lab. */
  readonly seconds?: number | undefined;
  /** A regular expression for the names of the operations to choose from. */
  readonly only?: string | undefined;
  /** The fraction of steps in which a fault interrupts the job. It overrides the site's `fault_rate`. */
  readonly faults?: number | undefined;
  readonly print?: (line: string) => void;
}

function replayCommand({ on, seed, only, faults }: WalkOptions, steps: number): string {
  return [
    `node test/walk/run.ts --on ${on} --seed ${seed} --steps ${steps}`,
    ...(only === undefined ? [] : [`--only '${only}'`]),
    ...(faults === undefined ? [] : [`--faults ${faults}`]),
  ].join(' ');
}

async function prepare(walk: Walk): Promise<void> {
  // A busy machine may have lost a host while the lab started, and a target needs its node.
  await walk.allHealthy();
  for (const pool of walk.site.pools ?? []) await walk.cluster.must(addPool(pool));
  for (const [at, { name, params }] of walk.site.targets.entries()) {
    await walk.cluster.must({ OP_ID: 'OP_BACKUP_TARGET_ADD', target: name, format: 2 - (at % 2), ...params });
    const schedule = { schedule_name: name, target: name, at: 'monthly', all: true, paused: true };
    await walk.cluster.must({ OP_ID: 'OP_BACKUP_SCHEDULE_ADD', ...schedule });
  }
  await walk.allHealthy();
  for (const name of image_names) if (await addImage(walk, name)) walk.model.images.add(name);
}

async function takeStep(walk: Walk, choices: readonly Operation[], fault_rate: number): Promise<string> {
  const fault = walk.dice.chance(fault_rate) ? chooseFault(walk.dice, walk.site) : null;
  for (let left = choices; left.length > 0;) {
    const operation = walk.dice.weighted(left);
    walk.fault = fault;
    try {
      await operation.run(walk);
      await checkAll(walk);
      return operation.name;
    } catch (error) {
      if (!(error instanceof NothingToPick)) throw error;
      left = left.filter((each) => each !== operation);
    }
  }
  throw new Error('none of the chosen operations is possible; allow one that creates an instance');
}

function saveLogs({ site }: Walk): string {
  const dir = mkdtempSync(join(process.env.SKEIN_TEST_LOGS ?? tmpdir(), 'skein-walk-logs-'));
  for (const node of site.nodes) writeFileSync(join(dir, `${node}.log`), site.log(node));
  for (const node of site.second?.nodes ?? [])
    writeFileSync(join(dir, `dr-${node}.log`), site.second!.log(node));
  return dir;
}

/** Resolves to a summary. The message of a failure has the steps so far and the command that replays them. */
export async function runWalk(t: CleanUp, options: WalkOptions): Promise<string> {
  const { on, seed, steps, seconds = Number.POSITIVE_INFINITY, only = '', print } = options;
  const started = Date.now();
  const elapsed_s = (): number => (Date.now() - started) / 1000;
  const lines: string[] = [];
  let step = 0;
  const note = (text: string): void => {
    lines.push(`${new Date().toISOString().slice(11, 22)} step ${step}: ${text}`);
    print?.(lines.at(-1)!);
  };

  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'skein-walk-')));
  const cleaning: (() => Promise<void>)[] = [async () => rmSync(dir, { recursive: true, force: true })];
  t.after(async () => {
    for (const clean of cleaning) await clean();
  });
  const installs = installsWith(bootSector(sites[on].rounds_per_s));
  writeMedia(dir, installs);
  const site = await sites[on].open({ after: (clean) => void cleaning.unshift(clean) }, dir);
  const walk = new Walk(site, installs, note);
  const choices = operations.filter(
    ({ name, isFor }) => new RegExp(only).test(name) && (isFor?.(site) ?? true),
  );
  try {
    await prepare(walk);
    while (step < steps && elapsed_s() < seconds) {
      step += 1;
      walk.dice = new Dice(seed, step);
      note(`passed (${await takeStep(walk, choices, options.faults ?? walk.site.fault_rate)})`);
    }
  } catch (error) {
    const report = [
      ...(print === undefined ? lines : []),
      `Step ${step} failed: ${(error as Error).message}`,
      `The agents' logs are in ${saveLogs(walk)}. To replay: ${replayCommand(options, step)}`,
    ];
    throw new Error(report.join('\n'), { cause: error });
  }
  const counts = [...walk.counts].map(([what, count]) => `${what}: ${count}`).join(', ');
  return `${step} steps passed on ${on} with seed ${seed} in ${Math.round(elapsed_s())} s (${counts})`;
}

/**
 * The entry point of the benchmarks (`npm run bench -- --help`). They measure Skein against its goals, and
 * against competing products where those exist. Everything runs on this machine, in labs and namespaces that
 * are removed afterwards. Nothing is installed.
 */

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { most_nodes } from '../cli/lab/layout.ts';
import { backup } from './backup.ts';
import { load1 } from './clock.ts';
import { collection } from './collection.ts';
import { consensus } from './consensus.ts';
import { disk_copies } from './disk-copies.ts';
import { disk_move } from './disk-move.ts';
import { drained } from './drain.ts';
import { drbd } from './drbd.ts';
import { failoverCut } from './failover-cut.ts';
import { failoverKill } from './failover-kill.ts';
import type { Figure, Measurement } from './figure.ts';
import { ganeti } from './ganeti.ts';
import { guest_import } from './guest-import.ts';
import { guestNetworks } from './guest-networks.ts';
import { headline_figures, headlineTable } from './headline.ts';
import { idle } from './idle.ts';
import { imageImport } from './image-import.ts';
import { job } from './job.ts';
import { list } from './list.ts';
import { lvmCreate } from './lvm-create.ts';
import { migrated } from './migrate.ts';
import { mirror } from './mirror.ts';
import { mirrorComparison } from './mirror-comparison.ts';
import { mirrorLoad } from './mirror-load.ts';
import { nicRate } from './nic-rate.ts';
import { noElection } from './no-election.ts';
import { leader_passes } from './passes.ts';
import { placement } from './placement.ts';
import { member_list } from './projects/member-list.ts';
import { repairs } from './repair.ts';
import { jsonLine, table, verdict, worstVerdict } from './report.ts';
import { request_load } from './request-load/figure.ts';
import { resync } from './resync.ts';
import { outages, scale } from './scale.ts';
import { sites } from './sites.ts';
import { snapshot } from './snapshot.ts';
import { terraform } from './terraform.ts';
import { webUi } from './web-ui.ts';

const figures: readonly Figure[] = [
  failoverKill,
  failoverCut,
  list,
  member_list,
  request_load,
  job,
  terraform,
  consensus,
  idle,
  collection,
  noElection,
  placement,
  mirror,
  mirrorLoad,
  drbd,
  migrated,
  resync,
  mirrorComparison,
  ...repairs,
  drained,
  scale,
  outages,
  leader_passes,
  webUi,
  ganeti,
  lvmCreate,
  imageImport,
  guest_import,
  backup,
  disk_move,
  disk_copies,
  sites,
  snapshot,
  nicRate,
  guestNetworks,
];

const help = `Usage: npm run bench -- [options]
  --only NAME     one of ${figures.map((figure) => figure.name).join(', ')}; may be given again
  --headline      runs ${headline_figures.join(', ')}, and ends with one table of their goals and peers
  --from FILE     measures nothing, and prints that table from a file that --json wrote
  --trials N      rounds of each (20; 5 of placement)
  --minutes N     of the test that no election happens, and of the idle phase of scale (10)
  --nodes N       agents in the cluster of scale (200)
  --guests N      running instances on each node of that cluster (20)
  --disk-mib N    size of the disk of backup and disk-move (2048), and of disk-copies (8192)
  --quick         few rounds: shows that it works, figures are not to be quoted
  --json FILE     appends one line of JSON for each measurement
${figures.map((figure) => `  ${figure.name.padEnd(15)}  ${figure.summary}`).join('\n')}
`;

const usual_trials = 20;
const quick_trials = 3;

class UsageError extends Error {}

interface Options {
  readonly only: readonly Figure[];
  /** The number of trials, or null for each benchmark's default. */
  readonly trials: number | null;
  readonly minutes: number;
  readonly nodes: number | undefined;
  readonly guests: number | undefined;
  readonly disk_mib: number | undefined;
  readonly quick: boolean;
  readonly json: string | null;
  readonly headline: boolean;
  readonly from: string | null;
}

function whole(text: string, option: string, least: number, most: number): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw new UsageError(`${option} "${text}": expected a whole number from ${least} to ${most}`);
}

/** Parses the command line. Returns null if the user asked for help. */
function readOptions(argv: readonly string[]): Options | null {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: 'string', multiple: true },
      trials: { type: 'string' },
      minutes: { type: 'string' },
      nodes: { type: 'string' },
      guests: { type: 'string' },
      'disk-mib': { type: 'string' },
      quick: { type: 'boolean', default: false },
      json: { type: 'string' },
      headline: { type: 'boolean', default: false },
      from: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return null;
  const { quick, headline } = values;
  const names =
    values.only ??
    (headline ? headline_figures : figures.filter((figure) => figure !== outages).map(({ name }) => name));
  const only = names.map((name) => {
    const found = figures.find((figure) => figure.name === name);
    if (found) return found;
    const known = figures.map((figure) => figure.name).join(', ');
    throw new UsageError(`--only "${name}": expected one of ${known}`);
  });
  return {
    only,
    trials: values.trials === undefined ? null : whole(values.trials, '--trials', 1, 1_000),
    minutes: whole(values.minutes ?? (quick ? '1' : '10'), '--minutes', 1, 1_440),
    nodes: values.nodes === undefined ? undefined : whole(values.nodes, '--nodes', 8, most_nodes),
    guests: values.guests === undefined ? undefined : whole(values.guests, '--guests', 1, 20),
    disk_mib:
      values['disk-mib'] === undefined ? undefined : whole(values['disk-mib'], '--disk-mib', 16, 1_048_576),
    quick,
    json: values.json ?? null,
    headline,
    from: values.from ?? null,
  };
}

function isInstalled(command: string): boolean {
  const path = `${process.env.PATH ?? ''}${delimiter}/usr/sbin${delimiter}/sbin`;
  return path.split(delimiter).some((dir) => existsSync(join(dir, command)));
}

/** Why a figure cannot be measured here; null if it can. */
function obstacle(figure: Figure): string | null {
  if (figure.root && process.getuid?.() !== 0) return 'needs root, for network namespaces';
  const missing = figure.needs.filter(([command]) => !isInstalled(command));
  if (missing.length === 0) return null;
  return `missing Debian packages: apt-get install ${missing.map(([, name]) => name).join(' ')}`;
}

function readMeasurements(path: string): readonly Measurement[] {
  try {
    const lines = readFileSync(path, 'utf8').split('\n').filter(Boolean);
    const found = lines.map((line) => JSON.parse(line) as Measurement);
    if (found.every((one) => typeof one?.name === 'string' && one.values?.length > 0)) return found;
    throw new Error('a line is not a measurement');
  } catch (error) {
    throw new UsageError(`--from "${path}": ${(error as Error).message}`);
  }
}

const print = (lines: readonly string[]): void => void process.stdout.write(`${lines.join('\n')}\n`);

async function main(): Promise<number> {
  const options = readOptions(process.argv.slice(2));
  if (!options) {
    process.stdout.write(help);
    return 0;
  }
  if (options.from !== null) {
    print(headlineTable(readMeasurements(options.from)));
    return 0;
  }
  const say = (line: string): void => void process.stderr.write(`${line}\n`);
  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort(new Error('interrupted')));
  process.once('SIGTERM', () => stop.abort(new Error('ended from outside')));
  const measured: Measurement[] = [];
  let failures = 0;
  for (const figure of options.only) {
    const why = obstacle(figure);
    if (why !== null) {
      say(`${figure.name}: left out: ${why}`);
      failures += 1;
      continue;
    }
    say(`${figure.name}: ${figure.summary} (load ${load1()})`);
    const emit = (measurement: Measurement): void => {
      measured.push(measurement);
      say(jsonLine(measurement));
      if (options.json !== null) appendFileSync(options.json, `${jsonLine(measurement)}\n`);
    };
    const { minutes, nodes, guests, disk_mib, quick } = options;
    const trials = options.trials ?? (quick ? quick_trials : (figure.usual_trials ?? usual_trials));
    try {
      await figure.run({ trials, minutes, nodes, guests, disk_mib, quick, emit, say, signal: stop.signal });
    } catch (error) {
      failures += 1;
      say(`${figure.name}: failed: ${(error as Error).stack}`);
      if (stop.signal.aborted) break;
    }
  }
  if (measured.length > 0) print(table(measured));
  if (options.headline) print(['', ...headlineTable(measured)]);
  const missed = measured.filter((one) => [verdict(one), worstVerdict(one)].includes('MISSED')).length;
  return failures > 0 || missed > 0 ? 1 : 0;
}

main().then(
  (status) => process.exit(status),
  (error: Error) => {
    const usage =
      error instanceof UsageError || (error as { code?: string }).code?.startsWith('ERR_PARSE_ARGS');
    process.stderr.write(
      usage ? `bench: ${error.message}\nTry: npm run bench -- --help\n` : `${error.stack}\n`,
    );
    process.exit(usage ? 2 : 1);
  },
);

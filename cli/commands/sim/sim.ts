/**
 * `skein sim`: simulates a whole cluster in one process and in virtual time, with the faults that it must
 * survive. This file only starts the simulator, which exists only in a source checkout. No agent is
 * contacted, except to read the cluster's shape for `--from-cluster`.
 */
import { spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join, sep } from 'node:path';
import { packageRoot } from '../../lab/host.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { readShape } from './sim-shape.ts';

const default_shape_file = 'skein-shape.json';

interface SimOptions {
  readonly nodes?: string;
  readonly hours?: string;
  readonly seed?: string;
  readonly budget?: string;
  readonly forever?: boolean;
  readonly resume?: string;
  readonly jobs?: string;
  readonly shrink?: string;
  readonly keepGoing?: boolean;
  readonly protectionChanges?: boolean;
  readonly fromCluster?: boolean;
  readonly shape?: string;
}

/**
 * Returns the path of the simulator's program.
 * @throws CliError if this installation is not a source checkout that can run it
 */
export function simProgram(root = packageRoot()): string {
  const program = join(root, 'sim', 'run-swarm.ts');
  if (!existsSync(program))
    throw new CliError(
      `the simulator is not installed here: there is no ${program}`,
      'a checkout of skein: npm ci there, then bin/skein sim',
    );
  if (program.split(sep).includes('node_modules'))
    throw new CliError(
      `${program} is inside node_modules, where Node does not run TypeScript`,
      'a checkout of skein: npm ci there, then bin/skein sim',
    );
  return program;
}

function argumentsOf(session: Session, options: SimOptions): readonly string[] {
  const valued = (name: string, value: string | undefined) =>
    value === undefined ? [] : [`--${name}`, value];
  const flag = (name: string, value: boolean | undefined) => (value === true ? [`--${name}`] : []);
  return [
    ...valued('nodes', options.nodes),
    ...valued('hours', options.hours),
    ...valued('seed', options.seed),
    ...valued('budget', options.budget),
    ...flag('forever', options.forever),
    ...valued('resume', options.resume),
    ...valued('jobs', options.jobs),
    ...valued('shrink', options.shrink),
    ...flag('keep-going', options.keepGoing),
    ...flag('protection-changes', options.protectionChanges),
    ...valued('shape', options.shape),
    ...flag('json', session.globals.json),
  ];
}

/**
 * Runs the simulator and resolves with its exit status. The simulator handles signals itself and shuts down
 * cleanly, and this command ends when it does.
 */
function run(program: string, args: readonly string[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [program, ...args], { stdio: 'inherit' });
    // Ctrl-C is sent to both processes. This process ignores it and waits for the simulator.
    const wait = () => undefined;
    const pass = () => void child.kill('SIGTERM');
    process.on('SIGINT', wait);
    process.on('SIGTERM', pass);
    child.on('error', reject);
    child.on('exit', (code, signal) => {
      process.removeListener('SIGINT', wait);
      process.removeListener('SIGTERM', pass);
      resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal]));
    });
  });
}

async function sim(session: Session, options: SimOptions): Promise<number> {
  const program = simProgram();
  if (options.fromCluster !== true) return run(program, argumentsOf(session, options));
  const shape = options.shape ?? default_shape_file;
  writeFileSync(shape, `${JSON.stringify(await readShape(session), null, 1)}\n`);
  session.terminal.err(
    `skein: saved the sizes and settings of this cluster in ${shape}; reuse them with --shape ${shape}\n`,
  );
  return run(program, argumentsOf(session, { ...options, shape }));
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('sim'), 'skein sim --nodes 5 --hours 2', {
    note: 'Try one seed after another for 30 minutes',
    line: 'skein sim --budget 30m --jobs 2',
  })
    .description('simulate a cluster in virtual time and inject faults, with one random seed or many')
    .option('--nodes <n>', 'initial number of hosts (default: 3 to 7, depending on the seed)')
    .option('--hours <h>', 'simulated hours of load and faults in one run (default: 1)')
    .option(
      '--seed <seed>',
      'random seed, or the base seed of many runs (default: a new one, which is printed)',
    )
    .option('--budget <time>', 'run new seeds for this long, such as 90s, 30m or 2h; 0 means --forever')
    .option('--forever', 'run new seeds until SIGINT or SIGTERM')
    .option('--resume <file>', 'save the progress in this file, and resume from it')
    .option('--jobs <n>', 'number of parallel processes (default: 1)')
    .option('--keep-going', 'do not stop at the first failing seed')
    .option(
      '--shrink <time>',
      'time limit for reducing a failing seed to a short scenario; 0 skips this (default: 10m)',
    )
    .option('--protection-changes', 'also switch HA on and off for running instances')
    .option(
      '--from-cluster',
      'simulate a cluster with the sizes and settings of this one; names are not copied',
    )
    .option(
      '--shape <file>',
      `file with the cluster’s sizes and settings, which --from-cluster writes (default: ${default_shape_file})`,
    )
    .action(wrap(sim));
};

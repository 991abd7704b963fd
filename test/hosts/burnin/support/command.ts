/** Runs `skein cluster burnin`, and checks its report. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import type { Report, Result } from '../../../../cli/burnin/report.ts';
import { installed } from '../../../cluster/installation.ts';

const timeout_ms = 1_500_000;

export interface Burnin {
  readonly report: Promise<Report>;
  interrupt(): void;
}

/** Starts the command. Its progress goes to the test's log, which shows where a hung run has stopped. */
export function startBurnin(socket: string, options: string): Burnin {
  const args = ['--socket', socket, ...`--json cluster burnin --disk-size 8m ${options}`.split(' ')];
  const ended = Promise.withResolvers<{ stdout: string; stderr: string }>();
  const child = execFile(
    installed('skein'),
    args,
    { timeout: timeout_ms, killSignal: 'SIGKILL' },
    (_error, stdout, stderr) => ended.resolve({ stdout, stderr }),
  );
  child.stdin!.end();
  child.stderr!.pipe(process.stderr);
  const report = ended.promise.then(({ stdout, stderr }) => {
    assert.match(stdout, /"passed"/, `the command printed no report:\n${stderr}${stdout}`);
    const parsed = JSON.parse(stdout) as Report;
    assert.equal(child.exitCode, parsed.passed ? 0 : 1);
    return parsed;
  });
  return { report, interrupt: () => void child.kill('SIGINT') };
}

export const burnin = (socket: string, options: string): Promise<Report> =>
  startBurnin(socket, options).report;

const placeOf = ({ subject, step, nodes }: Result): string => [subject, step, ...nodes].join(' ');

const failuresOf = ({ results }: Report): readonly Result[] => results.filter(({ error }) => error !== null);

/** Every step of a template's two guests on two nodes. */
export function allSteps(template: string, a: string, b: string): readonly string[] {
  const back = ['file', 'plain'].includes(template) ? 'move' : 'failover';
  const replicas = ['mirror', 'drbd'].includes(template) ? ['replicas'] : [];
  const at_home = [
    'start',
    'write',
    'read',
    'snapshot',
    'rollback',
    'backup',
    'restore',
    'growth',
    ...replicas,
  ];
  const stepsFrom = (home: string, next: string): string[] => [
    ...at_home.map((step) => `${template} ${step} ${home}`),
    `${template} migration ${home} ${next}`,
    `${template} ${back} ${next} ${home}`,
  ];
  return [...stepsFrom(a, b), ...stepsFrom(b, a)];
}

const figure_of_step: Readonly<Record<string, keyof Result['figures']>> = {
  write: 'write_mib_s',
  read: 'read_mib_s',
  migration: 'downtime_ms',
  move: 'failover_ms',
  failover: 'failover_ms',
  'host failure': 'failover_ms',
};

/** Asserts that the run has passed exactly these steps, in any order, plus the steps that every run has. */
export function assertPassed(report: Report, steps: readonly string[]): void {
  assert.deepEqual(failuresOf(report), []);
  assert.equal(report.passed, true);
  const hosts = new Set(steps.flatMap((step) => / start (\S+)$/.exec(step)?.[1] ?? []));
  const spaces = [...hosts].map((host) => `hardware space ${host}`);
  // Which of the other checks of the hardware can run depends on the machine's packages and bridges.
  const results = report.results.filter(({ subject, step }) => subject !== 'hardware' || step === 'space');
  assert.deepEqual(
    results.map(placeOf).sort(),
    ['cluster prepare', ...spaces, ...steps, 'cluster hosts', 'cluster clean-up'].sort(),
  );
  for (const result of report.results) {
    const name = figure_of_step[result.step];
    if (name === undefined || ['bridge', 'private'].includes(result.subject)) continue;
    const figure = result.figures[name] ?? 0;
    const most = name.endsWith('_ms') ? result.duration_ms : Number.MAX_VALUE;
    assert.ok(figure > 0 && figure <= most, `${name} is implausible in ${JSON.stringify(result)}`);
  }
}

/** Asserts that exactly these steps have failed, each with its expected reason. */
export function assertFailed(report: Report, reasons: Readonly<Record<string, RegExp>>): void {
  const failures = failuresOf(report);
  assert.deepEqual(failures.map(placeOf), Object.keys(reasons), JSON.stringify(failures));
  for (const failure of failures) assert.match(failure.error!, reasons[placeOf(failure)]!);
  assert.equal(report.passed, false);
}

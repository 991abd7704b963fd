/**
 * The entry point of `skeind`: keeper --data DIR --run DIR -- AGENT_ARGV...
 *
 * The keeper is the parent of the node's agent and of the guests. On SIGTERM it gives the agent 10 s to stop,
 * removes the master IP (the cluster's floating address) and kills the guests, which must not outlive it. On
 * SIGHUP it restarts the agent from the installed files, and the guests keep running, unless a slow restart
 * forces it to pause the HA-managed ones.
 */
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { useReserveOf, withReserve } from '../drivers/process/data-reserve.ts';
import { first_delay_ms } from '../runtime/restart-policy.ts';
import { bootTimeMs, readBootId } from './boot-clock.ts';
import { enableCpusets } from './cpusets.ts';
import { readFenceTest } from './fence-test.ts';
import { detectFreezer, type Freezer, sweepGroups } from './freezer.ts';
import { inhibitSleep, takePriority } from './host-priority.ts';
import { Keeper } from './keeper.ts';
import { beginBoot } from './keeper-file.ts';
import { takeKeeperLock } from './keeper-lock.ts';
import { delegatedCgroup } from './unit-cgroup.ts';
import { findWatchdog, isLeftRunning } from './watchdog-device.ts';
import { DomainRecords } from './xen-domain.ts';

interface Arguments {
  readonly data_dir: string;
  readonly run_dir: string;
  readonly agent_argv: readonly string[];
}

/** The timeout for one run of the master IP script. After it, the driver removes the address itself. */
const master_script_timeout_ms = 10_000;

const usage = 'usage: keeper --data DIR --run DIR -- AGENT_ARGV...';

function parseArguments(argv: readonly string[]): Arguments {
  const split = argv.indexOf('--');
  const agent_argv = split < 0 ? [] : argv.slice(split + 1);
  const options = new Map<string, string>();
  const own = split < 0 ? argv : argv.slice(0, split);
  for (let i = 0; i < own.length; i += 2) {
    const [key = '', value] = own.slice(i, i + 2);
    if (!['--data', '--run'].includes(key) || value === undefined)
      throw new Error(`unexpected '${key}'; ${usage}`);
    options.set(key, value);
  }
  const data_dir = options.get('--data');
  const run_dir = options.get('--run');
  if (data_dir === undefined || run_dir === undefined || agent_argv.length === 0) throw new Error(usage);
  return { data_dir: resolve(data_dir), run_dir: resolve(run_dir), agent_argv };
}

/**
 * Reads a shorter limit for the agent's restart delay from the environment. Tests that kill an agent
 * repeatedly set it, so that they do not wait for the back-off that protects a real host.
 */
function testRestartDelay(env: NodeJS.ProcessEnv): { readonly most_restart_delay_ms?: number } {
  const text = env['SKEIN_TEST_RESTART_MS'];
  if (env['SKEIN_TEST'] !== '1' || text === undefined) return {};
  const delay_ms = Number(text);
  if (!Number.isInteger(delay_ms) || delay_ms < first_delay_ms)
    throw new Error(`SKEIN_TEST_RESTART_MS=${text}: expected milliseconds, at least ${first_delay_ms}`);
  return { most_restart_delay_ms: delay_ms };
}

/** Returns the timeout to request from the watchdog. */
function watchdogSeconds(env: NodeJS.ProcessEnv): number {
  const text = env['SKEIN_WATCHDOG_S'] || '5';
  const wanted_s = Number(text);
  if (!Number.isInteger(wanted_s) || wanted_s < 2 || wanted_s > 60)
    throw new Error(`SKEIN_WATCHDOG_S=${text}: expected whole seconds from 2 to 60`);
  return wanted_s;
}

/**
 * Kills the processes that an earlier keeper left behind. If some survive and that keeper's watchdog is still
 * running, this throws, so that the watchdog is not taken over and resets the host.
 */
function sweepLeftovers(freezer: Freezer, watchdog_runs: boolean): number {
  const swept = sweepGroups(freezer);
  for (let left = 100; sweepGroups(freezer) > 0; left -= 1) {
    if (left === 0 && !watchdog_runs) break;
    if (left === 0)
      throw new Error(
        'cannot stop the guests of an earlier keeper; if it left the watchdog running, this host will be reset',
      );
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  }
  return swept;
}

function log(message: string, fields: Record<string, unknown> = {}): void {
  const line = { time: new Date().toISOString(), level: 'info', agent: 'keeper', message, ...fields };
  process.stderr.write(`${JSON.stringify(line)}\n`);
}

async function run({ data_dir, run_dir, agent_argv }: Arguments): Promise<void> {
  for (const dir of [data_dir, run_dir]) mkdirSync(dir, { recursive: true, mode: 0o700 });
  useReserveOf(data_dir);
  const unlock = await withReserve(data_dir, async () => takeKeeperLock(join(data_dir, 'keeper.pid')));
  const boot = await withReserve(data_dir, async () => beginBoot(data_dir, readBootId(process.env)));
  const freezer = detectFreezer(data_dir, process.getuid?.() ?? -1, delegatedCgroup());
  const path = process.env['SKEIN_WATCHDOG'] || '/dev/watchdog';
  const swept = sweepLeftovers(freezer, isLeftRunning(path));
  const cpusets = enableCpusets(freezer);
  // Leftover Xen domains must be destroyed first, because `findWatchdog` stops the watchdog that would fence
  // them.
  await new DomainRecords(data_dir, boot.file.boot).sweep(log);
  const watchdog = findWatchdog(path, watchdogSeconds(process.env));
  log('keeper started', {
    pid: process.pid,
    boot: boot.file.boot,
    freezer: freezer.kind,
    cgroup: freezer.base,
    cpusets,
    swept,
    watchdog: watchdog.device?.facts ?? watchdog.reason,
  });
  const keeper = new Keeper({
    agent_argv,
    env: { ...process.env, SKEIN_DATA_DIR: data_dir, SKEIN_RUN_DIR: run_dir },
    run_dir,
    file_path: boot.path,
    file: boot.file,
    freezer,
    watchdog: watchdog.device,
    fence_test: readFenceTest(data_dir, boot.file.boot),
    now_ms: bootTimeMs,
    ...testRestartDelay(process.env),
    masterIpDriver: async () =>
      (await import('../drivers/master-ip/master-ip-driver.ts')).createMasterIpDriver({
        timeout_ms: master_script_timeout_ms,
      }),
    log,
  });
  takePriority(log);
  const inhibitor = inhibitSleep(log);
  const end = () => {
    inhibitor.removeAllListeners('exit');
    inhibitor.kill('SIGTERM');
    keeper.end().then(
      () => {
        unlock();
        process.exit(0);
      },
      (error: Error) => {
        log('shutdown failed', { error: error.message });
        process.exit(1);
      },
    );
  };
  process.on('SIGTERM', end);
  process.on('SIGINT', end);
  process.on('SIGHUP', () => keeper.renewAgent());
  keeper.start();
}

// A broken log pipe must not crash the keeper, because the guests would die with it.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
Promise.try(() => run(parseArguments(process.argv.slice(2)))).catch((error: Error) => {
  log('keeper cannot start', { error: error.message });
  process.exit(70);
});

/**
 * `skein cluster burnin`: tests every host and disk template with small temporary guests
 * (docs/guide/burnin.md).
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { burnin_passed_tag, burninName } from '../../src/config/burnin/names.ts';
import { confirm } from '../runtime/confirm.ts';
import { CliError, type ExitStatus, exit_status } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { submitJobs } from '../runtime/submit.ts';
import { confirmFailover, testAutomaticFailover } from './automatic-failover.ts';
import { needDevicePools, testDevicePools } from './devices.ts';
import { guestImage } from './guest/image.ts';
import { testRoute } from './guest-steps.ts';
import { testBmcs } from './hardware/bmcs.ts';
import { testBridges } from './hardware/bridges.ts';
import { testPrograms } from './hardware/programs.ts';
import { testQuotas } from './hardware/quotas.ts';
import { networkTasks } from './networks.ts';
import { host_fields, makePlan, needHost, type Plan, type Site } from './plan.ts';
import { type Report, reportLines } from './report.ts';
import { Run } from './run.ts';
import { withoutSecrets } from './secrets.ts';
import { type BurninOptions, isComplete, readSettings, skippedByOptions } from './settings.ts';
import { awaitSupervisor, endSupervisor, needAllHosts, submitSupervisor } from './supervisor.ts';

/** A cluster runs 20 jobs at once by default, and some of those must remain for its users. */
const max_at_once = 12;

async function readSite(session: Session): Promise<Site> {
  const [[cluster], groups, hosts] = await Promise.all([
    session.query('cluster', [], false),
    session.query('group', [], false, ['name', 'ipolicy', 'diskparams']),
    session.query('node', [], false, host_fields),
  ]);
  return { cluster, groups, hosts } as unknown as Site;
}

async function addImage(run: Run): Promise<void> {
  const { name: node_name } = await run.ask((session) => session.call('status', {}));
  const directory = await mkdtemp(join(tmpdir(), 'skein-burnin-'));
  try {
    const source = join(directory, 'guest.raw');
    await writeFile(source, guestImage());
    await run.job({ OP_ID: 'OP_IMAGE_ADD', image_name: burninName(run.uuid), source, node_name });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function runTasks(tasks: readonly (() => Promise<void>)[], at_once: number): Promise<void> {
  const queue = tasks.values();
  const work = async (): Promise<void> => {
    for (const task of queue) await task();
  };
  await Promise.all(Array.from({ length: at_once }, work));
}

async function testHardware(run: Run, hosts: Plan['hosts']): Promise<void> {
  if (!run.settings.hardware) return;
  for (const test of [testBmcs, testBridges, testQuotas, testPrograms])
    await test(run, hosts).catch(({ message }: Error) => run.fail('hardware', message));
}

async function testAll(run: Run, site: Site, { hosts, routes }: Plan, failing: string | null): Promise<void> {
  const at_once = Math.min(max_at_once, run.settings.parallel ? hosts.length : Math.ceil(hosts.length / 3));
  await testHardware(run, hosts);
  await runTasks(run.settings.disks ? routes.map((route) => () => testRoute(run, route)) : [], at_once);
  await runTasks(await networkTasks(run, site, routes), at_once);
  await testDevicePools(run, site, routes);
  if (failing === null) run.skipped.push('an automatic failover, because it needs --automatic-failover NODE');
  else if (run.results.some(({ error }) => error !== null))
    run.skipped.push('an automatic failover, because an earlier step has failed');
  else await testAutomaticFailover(run, routes, failing);
  await run.step({ subject: 'cluster', step: 'hosts', nodes: [] }, () => needAllHosts(run));
}

/**
 * Runs the tests under a supervising cluster job, which removes the test guests and other leftovers however
 * the tests end.
 */
async function supervised(run: Run, test: () => Promise<void>): Promise<void> {
  const { terminal } = run.session;
  const job = await submitSupervisor(run);
  terminal.err(`Job ${job} supervises this burn-in, and cleans up if the command is interrupted.\n`);
  const undo = terminal.onInterrupt(() => run.fail('interrupted', 'the command was interrupted'), 'SIGTERM');
  try {
    const prepare = (): Promise<void> => awaitSupervisor(run, job).then(() => addImage(run));
    if (await run.step({ subject: 'cluster', step: 'prepare', nodes: [] }, prepare)) await test();
  } finally {
    run.stop();
    undo();
    const begun_ms = performance.now();
    const error = await endSupervisor(run, job).then(
      () => null,
      ({ message }: Error) => message,
    );
    const duration_ms = Math.round(performance.now() - begun_ms);
    run.record({ subject: 'cluster', step: 'clean-up', nodes: [], duration_ms, figures: {}, error });
  }
}

async function cleanUp(run: Run): Promise<ExitStatus> {
  const { session, settings } = run;
  const op = { OP_ID: 'OP_CLUSTER_BURNIN', clean_up: true };
  const { ops } = await run.job({ ...op, dry_run: true }).catch((error: Error) => {
    throw new CliError(error.message, '');
  });
  const leftovers = ops[0]!.result as readonly string[];
  if (leftovers.length > 0)
    await confirm(
      session,
      `This will remove, with their data: ${leftovers.join(', ')}.`,
      settings.force === true,
    );
  else session.terminal.err('No burn-in has left anything.\n');
  const status = await submitJobs(session, [[op]], {
    quiet: leftovers.length === 0 && !session.globals.json,
  });
  if (status === exit_status.ok)
    for (const leftover of leftovers) session.terminal.err(`Removed ${leftover}\n`);
  return status;
}

/** Tags the hosts that took part. The burn-in has passed even if that fails. */
async function recordPass(session: Session, { results }: Report): Promise<void> {
  const names = new Set(results.flatMap(({ nodes }) => nodes));
  for (const name of names) {
    const op = { OP_ID: 'OP_TAGS_SET', kind: 'node', name, tags: [burnin_passed_tag] };
    await submitJobs(session, [[op]], { quiet: true }).catch(({ message }: Error) =>
      session.terminal.err(`WARNING: cannot record that ${name} has passed: ${message}\n`),
    );
  }
}

export async function burnin(session: Session, options: BurninOptions): Promise<ExitStatus> {
  const settings = readSettings(options);
  const run = new Run(session, settings);
  const site = await readSite(session);
  if (settings.cleanUp) return cleanUp(run);
  const plan = makePlan(site, settings);
  await needDevicePools(run);
  const { automaticFailover, disk_mib, memory_mib } = settings;
  const failing = automaticFailover === undefined ? null : needHost(site.hosts, automaticFailover).name;
  if (failing !== null) await confirmFailover(run, plan.routes, failing);
  const begun_ms = performance.now();
  await supervised(run, () => testAll(run, site, plan, failing));
  const report: Report = {
    passed: run.results.every(({ error }) => error === null),
    cluster: site.cluster.cluster_name,
    run: run.uuid,
    duration_ms: Math.round(performance.now() - begun_ms),
    nodes: plan.hosts.map(({ name, version, accelerator }) => ({ name, version, accelerator })),
    guest: { disk_mib, memory_mib },
    results: run.results,
    skipped: [...skippedByOptions(settings), ...plan.skipped, ...run.skipped].map((text) =>
      withoutSecrets(text, settings),
    ),
    warnings: run.warnings,
  };
  if (report.passed && isComplete(settings)) await recordPass(session, report);
  if (session.globals.json) session.printJson(report);
  else session.printLines(['', ...reportLines(report)]);
  if (settings.keepInstances && run.guest_count > 0)
    session.terminal.err('The guests were kept. To remove them: skein cluster burnin --clean-up\n');
  return report.passed ? exit_status.ok : exit_status.failure;
}

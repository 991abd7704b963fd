/** Runs `skein import proxmox`, `libvirt` and `vmware`: opens the source, checks all guests, and imports. */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { DriverError } from '../../src/drivers/types.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { confirm } from '../runtime/confirm.ts';
import { CliError, type ExitStatus, errorText, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { clusterFacts, runOp } from './destination.ts';
import { deviceMap, deviceNames } from './device-map.ts';
import { type Imported, type ImportRun, importGuest, printUndo, warn } from './import-guest.ts';
import { Interrupt } from './interrupt.ts';
import { type ClusterFacts, type GuestImportOptions, networkMap, networkNames } from './plan.ts';
import { awaitReplicas, reportProtection } from './protection.ts';
import { localHost, sshHost } from './source-host.ts';
import { printSurvey, type Survey, survey } from './survey.ts';
import { type GuestSource, ImportError, type OpenSource, type SourceHost } from './types.ts';

const file_name = /\.(vmx|xml|conf|(vma|tar)(\.\w+)?)$/i;

/** Reads `local`, a path, `[USER@]HOST`, `[USER@]HOST:/PATH` or `ssh://[USER@]HOST[:PORT][/PATH]`. */
export function parseSource(text: string, cwd: string): { destination: string | null; path: string | null } {
  if (text === 'local') return { destination: null, path: null };
  const local = { destination: null, path: resolve(cwd, text) };
  const [, destination, path = null] =
    /^(ssh:\/\/[\w.@:[\]%-]+)(?:\/|(\/.+))?$/.exec(text) ??
    /^(\w[\w.@:%-]*?)(?::(\/(?!\/).*))?$/.exec(text) ??
    [];
  if (destination !== undefined && (path !== null || !file_name.test(text))) return { destination, path };
  if (text !== '' && existsSync(local.path)) return local;
  throw usageError(
    `${JSON.stringify(text)} does not exist, and is not the name of a host`,
    'USER@HOST, USER@HOST:/PATH, a path, or local',
  );
}

function asCliError(what: string, error: unknown): unknown {
  if (error instanceof SuppressedError) return asCliError(what, error.suppressed);
  const has_hint = error instanceof ImportError || error instanceof DriverError;
  if (!has_hint && !(error instanceof Error && 'syscall' in error)) return error;
  return new CliError(`cannot import ${what}: ${error.message}`, (has_hint && error.hint) || '');
}

async function allowedPaths(
  host: SourceHost,
  cwd: string,
  given: readonly string[] = [],
): Promise<readonly string[]> {
  const paths: string[] = [];
  for (const each of given) {
    const path = host.destination === null && each !== '' ? resolve(cwd, each) : each;
    const real = path.startsWith('/')
      ? await host.attempt(['sh', '-c', '[ -e "$1" ] && readlink -f "$1"', 'sh', path])
      : null;
    if (!real?.startsWith('/'))
      throw usageError(`--allow-path ${each}: expected an absolute path that exists on the source`, '');
    paths.push(real.slice(0, -1));
  }
  return paths;
}

async function chooseGuests(
  source: GuestSource,
  given: readonly string[],
  options: GuestImportOptions,
): Promise<readonly string[]> {
  if (given.length === 0 && !options.list && !source.is_single)
    throw usageError('no guest was named', 'the same command with --list');
  const ids = given.length > 0 ? [...new Set(given)] : await source.list();
  if (ids.length > 1 && (options.name !== undefined || options.net !== undefined))
    throw usageError('--name and --net are for one guest', 'one command for each guest');
  return ids;
}

/** A source can be examined before any cluster exists. */
async function clusterIfAny(session: Session): Promise<ClusterFacts | null> {
  try {
    return await clusterFacts(session);
  } catch (error) {
    const is_absent = error instanceof ApiCallError && ['unavailable', 'no-cluster'].includes(error.code);
    const is_named = session.remote !== null || (session.globals.socket ?? session.globals.on) !== undefined;
    if (is_absent && !is_named) return null;
    throw error;
  }
}

/** A mistyped name would leave a NIC on the default link, where its guest must not start unnoticed. */
function checkMappings(session: Session, { findings }: Survey, options: GuestImportOptions): void {
  const used = findings.flatMap(({ plan }) => plan?.guest.machine.nics.flatMap(networkNames) ?? []);
  const unused = [...networkMap(options).keys()]
    .filter((name) => !used.includes(name))
    .map((name) => `no NIC is on "${name}"`);
  if (unused.length > 0 && options.start && findings.some(({ plan }) => plan?.targets.includes(undefined)))
    throw usageError(`--network: ${unused.join('; ')}`, `one of: ${[...new Set(used)].join(', ')}`);
  warn(session, '--network', unused);
  const devices = findings.flatMap(
    ({ plan }) => plan?.guest.machine.passed_devices?.flatMap(deviceNames) ?? [],
  );
  const unknown = [...deviceMap(options.deviceMap).keys()].filter((name) => !devices.includes(name));
  warn(
    session,
    '--device-map',
    unknown.map((name) => `no guest has the device "${name}"`),
  );
}

function announce(
  { terminal }: Session,
  { id, instance_name, node, test_instance }: Imported,
  starts: boolean,
): void {
  terminal.err(`Imported ${id} as ${instance_name} on ${node}\n`);
  if (test_instance !== null)
    terminal.err(
      `Its copy ${test_instance} runs without a network. Look at its screen in the web interface, or run:\n  skein instance console ${test_instance}\n  skein instance remove ${test_instance}\n`,
    );
  if (!starts)
    terminal.err(`To start it, while the original stays off:\n  skein instance start ${instance_name}\n`);
}

/** The instance is complete, so it stays even if it does not start. */
async function start(
  { session, interrupt }: ImportRun,
  { id, instance_name, secondary_node, undo }: Imported,
): Promise<void> {
  try {
    await runOp(session, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name }, { signal: interrupt.signal });
    session.terminal.err(`Started ${instance_name}\n`);
  } catch (error) {
    printUndo(session, undo);
    throw new CliError(
      `cannot start ${instance_name}: ${(error as Error).message}`,
      `skein instance why ${instance_name}`,
    );
  }
  if (secondary_node === null) return;
  // Every guest starts on its primary replica alone, and the secondary one rejoins a moment later.
  const problem = await awaitReplicas(session, instance_name, interrupt.signal).catch(
    ({ message }: Error) => message,
  );
  if (problem !== null) warn(session, id, [problem]);
}

async function importAll(run: ImportRun, { findings, fits, notes }: Survey): Promise<ExitStatus> {
  const { session, options } = run;
  const refused = findings.filter(({ refusal }) => refusal !== undefined);
  for (const { id, refusal } of refused)
    session.terminal.err(errorText(`cannot import ${id}: ${refusal!.message}`, refusal!.hint));
  if (refused.length > 0) return exit_status.failure;
  if (fits === false)
    throw findings.length > 1
      ? new CliError(`the guests do not fit together: ${notes.join('; ')}`, 'fewer guests')
      : new CliError(
          `cannot import ${findings[0]!.id}: ${notes.join('; ')}`,
          'other nodes, or no --test-boot',
        );
  for (const { id, plan } of findings) warn(session, id, plan!.warnings);
  for (const { id, state } of findings.filter((each) => each.state!.unknown !== null)) {
    const question = `The state of ${id} is unknown: ${state!.unknown}. It must be off, and must not start by itself.`;
    await confirm(session, question, options.confirmStopped === true, '--confirm-stopped');
  }
  const done: (Imported & { protected: boolean | null })[] = [];
  try {
    for (const { id, plan, state } of findings) {
      const imported = await importGuest(run, plan!, state!.unknown).catch((error: unknown) =>
        Promise.reject(asCliError(id, error)),
      );
      const result: (typeof done)[number] = { ...imported, protected: null };
      done.push(result);
      announce(session, imported, options.start);
      if (options.start) await start(run, imported);
      result.protected = await reportProtection(
        session,
        imported.instance_name,
        imported.secondary_node !== null,
      );
    }
    return exit_status.ok;
  } finally {
    const rest = findings.slice(done.length).map(({ id }) => id);
    if (findings.length > 1 && rest.length > 0) session.terminal.err(`Not imported: ${rest.join(', ')}\n`);
    if (session.globals.json && done.length > 0) session.printJson({ imported: done });
  }
}

export async function runImport(
  session: Session,
  openSource: OpenSource,
  from: string,
  guests: readonly string[],
  options: GuestImportOptions,
): Promise<ExitStatus> {
  const { terminal } = session;
  const { destination, path } = parseSource(from, terminal.cwd);
  const only_looks = options.list || options.dryRun;
  if (destination === from && existsSync(resolve(terminal.cwd, from)))
    warn(session, from, [`this is taken as a host; for the path of that name, write ./${from}`]);
  const cluster = await (only_looks ? clusterIfAny(session) : clusterFacts(session));
  const interrupt = new Interrupt();
  const signal = (): AbortSignal => interrupt.signal;
  const stop = (): void => interrupt.request(new CliError('the import was interrupted', ''));
  using cleanup = new DisposableStack();
  cleanup.defer(terminal.onInterrupt(stop, 'SIGTERM', 'SIGHUP'));
  try {
    const host =
      destination === null
        ? localHost(terminal.env, signal)
        : cleanup.use(await sshHost(destination, terminal.env, signal));
    const request = { host, path, allowed: await allowedPaths(host, terminal.cwd, options.allowPath) };
    const source = await openSource(request);
    const found = await survey(
      session,
      request,
      source,
      await chooseGuests(source, guests, options),
      cluster,
      options,
    );
    const is_refused = found.fits === false || found.findings.some(({ refusal }) => refusal);
    if (!is_refused) checkMappings(session, found, options);
    if (!only_looks)
      return await importAll({ ...request, session, source, cluster: cluster!, options, interrupt }, found);
    printSurvey(session, found, options);
    return is_refused && !options.list ? exit_status.failure : exit_status.ok;
  } catch (error) {
    throw asCliError(`from ${from}`, error);
  }
}

/**
 * Imports one guest that has passed the survey. A failure removes its unused instances, unless they may be
 * the last copy, and starts the guest on its source again if that is provably safe.
 */

import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { rolesInUse } from '../../src/config/hypervisors/kvm-firmware.ts';
import { oneLine, shellWord } from '../../src/text/escape.ts';
import type { Session } from '../runtime/session.ts';
import { checkPlan, checkRoutes, foresee, judgeShortage, survey_level } from './check-cluster.ts';
import { needSameContent } from './copy/checksums.ts';
import { type CopiedGuest, copyGuest } from './copy/copy-guest.ts';
import { needReadable } from './copy/readable.ts';
import { mibText, type Staging } from './copy/staging.ts';
import { type Creation, createFromFiles, type Delivery } from './destination.ts';
import { tpmStateDisk, uefiStateDisk } from './firmware-state.ts';
import type { Interrupt } from './interrupt.ts';
import { withSwitches } from './kept-hardware.ts';
import { type ClusterFacts, type GuestImportOptions, type GuestPlan, planGuest, testCopy } from './plan.ts';
import { checkStaging, stagingFor } from './prepare-staging.ts';
import { awaitReplicas } from './protection.ts';
import { hasNoTwin, removeInstances } from './roll-back.ts';
import { SourceChanged, SourceGuard } from './source-guard.ts';
import type { GuestSource, SourceRequest } from './types.ts';

export interface ImportRun extends SourceRequest {
  readonly session: Session;
  readonly source: GuestSource;
  readonly cluster: ClusterFacts;
  readonly options: GuestImportOptions;
  readonly interrupt: Interrupt;
}

export interface Imported {
  readonly id: string;
  readonly instance_name: string;
  readonly node: string;
  readonly secondary_node: string | null;
  readonly test_instance: string | null;
  /** The commands that put the source back as it was. */
  readonly undo: readonly string[];
}

/** How long Ctrl-C waits for a shutdown that has begun. Only a guest that is off can be started again. */
const shutdown_grace_ms = 60_000;

export function warn({ terminal }: Session, id: string, warnings: readonly string[]): void {
  for (const text of warnings) terminal.err(`${oneLine(`WARNING: ${id}: ${text}`)}\n`);
}

export function printUndo({ terminal }: Session, undo: readonly string[]): void {
  if (undo.length === 0) return;
  const lines = undo.map((line) => `  ${line}\n`).join('');
  terminal.err(`To put the source back as it was, unless the guest runs in this cluster:\n${lines}`);
}

function stateFiles(
  session: Session,
  { id, op }: GuestPlan,
  copied: CopiedGuest,
): readonly (string | null)[] {
  return rolesInUse(withSwitches(op.hvparams)).map((role) => {
    const [path, convert, what] =
      role === 'tpm'
        ? [copied.tpm_state, tpmStateDisk, 'the contents of the TPM']
        : [copied.uefi_variables, uefiStateDisk, 'the UEFI variables'];
    if (path === undefined) return null;
    const bytes = convert(readFileSync(path));
    if (bytes === null) {
      warn(session, id, [`${what} are not imported, because they are blank or have an unknown format`]);
      return null;
    }
    writeFileSync(`${path}.state`, bytes);
    chmodSync(`${path}.state`, 0o644);
    return `${path}.state`;
  });
}

/**
 * Repeats the survey, which may be hours old if other guests came first, and reads all of the disks. Returns
 * the places that have the space for the instances.
 */
async function checkBeforeShutdown(
  run: ImportRun,
  id: string,
  staging: Staging,
): Promise<Delivery['places']> {
  const { session, host, source, cluster, options } = run;
  await needReadable(host, await source.describe(id), session.terminal);
  const plan = planGuest(id, await source.describe(id), cluster, options);
  await checkPlan(session, plan, options);
  const { staged } = await checkStaging(host, plan, staging, true);
  const [outlook] = (await foresee(session, cluster, [{ plan, staged }], options)) ?? [];
  if (outlook === undefined) {
    warn(session, id, [`the space on the nodes is not checked below feature level ${survey_level}`]);
    return undefined;
  }
  judgeShortage(outlook, true);
  await checkRoutes(session, cluster, plan, outlook, options);
  return outlook.places;
}

interface Attempt {
  readonly surveyed: GuestPlan;
  readonly guard: SourceGuard;
  readonly staging: Staging;
  /** Gets each creation before its job is submitted. */
  readonly creations: Creation[];
}

async function shutDown(
  run: ImportRun,
  { surveyed: { id }, guard, staging }: Attempt,
): Promise<Delivery['places']> {
  const { session, source, options, interrupt } = run;
  if (!options.shutdown || (await source.state(id)).obstacles.length === 0) return undefined;
  const places = await checkBeforeShutdown(run, id, staging);
  const notice = `Waiting up to ${shutdown_grace_ms / 1000} s for the source, so that the change can be undone. Press Ctrl-C again to stop waiting.\n`;
  await interrupt.finishing(
    (isRequested) => guard.shutDown(isRequested),
    shutdown_grace_ms,
    () => session.terminal.err(notice),
  );
  return places;
}

async function transfer(run: ImportRun, attempt: Attempt): Promise<Omit<Imported, 'undo'>> {
  const { session, host, cluster, options, interrupt } = run;
  const { surveyed, guard, staging, creations } = attempt;
  const { signal } = interrupt;
  const places = await shutDown(run, attempt);
  // Pending changes of the configuration take effect at a shutdown.
  const plan = planGuest(surveyed.id, await guard.hold(), cluster, options);
  const { id, op, guest } = plan;
  warn(
    session,
    id,
    plan.warnings.filter((text) => !surveyed.warnings.includes(text)),
  );
  using _watch = guard.watch((error) => interrupt.abort(error));
  const copied = await copyGuest(
    { host, terminal: session.terminal, dir: staging.dir, signal },
    guest.content,
  );
  await guard.needUnchanged(guest);
  const files = [...copied.disks, ...stateFiles(session, plan, copied)];
  async function create(wanted: GuestPlan['op'], is_real: boolean) {
    const record: Creation = { name: wanted.instance_name, is_real, job: 'not submitted', ended: null };
    creations.push(record);
    const delivery = { session, cluster, options, signal, files, places };
    const { nodes } = await createFromFiles(delivery, { ...wanted, wait_for_sync: false }, record);
    return { nodes, job: record.ended!.id };
  }
  const test = options.testBoot ? testCopy(plan) : null;
  if (test !== null) await create(test, false);
  // The real instance comes last, because a failure removes it, and someone could start it in the meantime.
  const { nodes, job } = await create(op, true);
  const [node = '', secondary_node = null] = nodes;
  const { instance_name } = op;
  if (secondary_node !== null) {
    session.terminal.err(`Copying the disks of ${instance_name} to ${secondary_node}\n`);
    const created_by = cluster.feature_level < survey_level ? undefined : job;
    const problem = await awaitReplicas(session, instance_name, signal, created_by);
    if (problem !== null) warn(session, id, [problem]);
  }
  await needSameContent(host, session.terminal, copied.checksums);
  await guard.needUnchanged(guest);
  signal.throwIfAborted();
  return { id, instance_name, node, secondary_node, test_instance: test?.instance_name ?? null };
}

/** Each part runs even if an earlier one has failed, so that the user always learns what is left to do. */
async function rollBack({ session }: ImportRun, attempt: Attempt, cause: unknown): Promise<void> {
  const { surveyed: plan, guard, staging, creations } = attempt;
  const { terminal } = session;
  const say = (text: string): void => warn(session, plan.id, [text]);
  const rollback = { session, plan, creations, permit: () => guard.permitRollback(plan.guest), warn: say };
  const is_gone = await removeInstances(rollback);
  await guard.release();
  if (guard.has_changed && is_gone && (await hasNoTwin(rollback)))
    await guard.restore().then(
      () => guard.has_changed || terminal.err(`${plan.id} is back on its source as it was\n`),
      ({ message }: Error) => say(`the source could not be put back: ${message}`),
    );
  printUndo(session, guard.undo);
  if (cause instanceof SourceChanged || plan.guest.content.archive !== undefined) {
    const verdict = await rollback.permit();
    if (verdict.kind === 'permit') staging.clear();
    else say(verdict.message);
  }
  if (staging.usedBytes() > 0)
    terminal.err(
      `The copy is kept for the next attempt, and takes ${mibText(staging.usedBytes())}. To delete it:\n  rm -r ${shellWord(staging.dir)}\n`,
    );
}

/** @param confirmed Why the guest's state is unknown, if the user has confirmed that it is stopped. */
export async function importGuest(
  run: ImportRun,
  surveyed: GuestPlan,
  confirmed: string | null,
): Promise<Imported> {
  const { session, host, source, options, interrupt } = run;
  const { terminal } = session;
  using staging = stagingFor(run, surveyed.id, terminal.cwd, options);
  const guard = new SourceGuard(host, source, surveyed.id, terminal, confirmed);
  const attempt = { surveyed, guard, staging, creations: [] };
  const imported = await transfer(run, attempt).catch(async (error: unknown) => {
    const cause = interrupt.renew() ?? error;
    await rollBack(run, attempt, cause);
    throw cause;
  });
  await guard.release();
  staging.clear();
  return { ...imported, undo: guard.undo };
}

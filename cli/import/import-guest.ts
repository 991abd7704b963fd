/**
 * Imports one guest that has passed the survey. A failure removes its unused instances, unless they may be
 * the last copy.
 */

import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import type { Permit } from '../../src/config/copies/rule.ts';
import { rolesInUse } from '../../src/config/hypervisors/kvm-firmware.ts';
import { oneLine, shellWord } from '../../src/text/escape.ts';
import type { Session } from '../runtime/session.ts';
import { needSameContent } from './copy/checksums.ts';
import { type CopiedGuest, copyGuest } from './copy/copy-guest.ts';
import { mibText } from './copy/staging.ts';
import { type Created, createFromFiles, runOp } from './destination.ts';
import { tpmStateDisk, uefiStateDisk } from './firmware-state.ts';
import { withSwitches } from './kept-hardware.ts';
import { type ClusterFacts, type GuestImportOptions, type GuestPlan, planGuest, testCopy } from './plan.ts';
import { checkStaging, stagingFor } from './prepare-staging.ts';
import { SourceChanged, SourceGuard } from './source-guard.ts';
import { checkPlan } from './survey.ts';
import type { GuestSource, SourceRequest } from './types.ts';

export interface ImportRun extends SourceRequest {
  readonly session: Session;
  readonly source: GuestSource;
  readonly cluster: ClusterFacts;
  readonly options: GuestImportOptions;
  /** Interrupts the programs on the source. It is replaced for the clean-up, which must still run. */
  readonly interrupt: { controller: AbortController };
}

export interface Imported {
  readonly id: string;
  readonly instance_name: string;
  readonly node: string;
  readonly test_instance: string | null;
  /** The commands that put the source back as it was. */
  readonly undo: readonly string[];
}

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

/** @param created Gets each instance as soon as it exists. */
async function transfer(
  run: ImportRun,
  surveyed: GuestPlan,
  guard: SourceGuard,
  dir: string,
  created: Created[],
): Promise<Omit<Imported, 'undo'>> {
  const { session, host, cluster, options } = run;
  const { controller } = run.interrupt;
  const { signal } = controller;
  // Pending changes of the configuration take effect at a shutdown.
  const plan = planGuest(surveyed.id, await guard.hold(), cluster, options);
  const { id, op, guest } = plan;
  warn(
    session,
    id,
    plan.warnings.filter((text) => !surveyed.warnings.includes(text)),
  );
  using _watch = guard.watch((error) => controller.abort(error));
  const copied = await copyGuest({ host, terminal: session.terminal, dir, signal }, guest.content);
  await guard.needUnchanged(guest);
  const files = [...copied.disks, ...stateFiles(session, plan, copied)];
  const test = options.testBoot ? testCopy(plan) : null;
  if (test !== null) created.push(await createFromFiles(session, test, files, cluster, options, signal));
  // The real instance comes last, because a failure removes it, and someone could start it in the meantime.
  const real = await createFromFiles(session, op, files, cluster, options, signal);
  created.push(real);
  await needSameContent(host, session.terminal, copied.checksums);
  await guard.needUnchanged(guest);
  return { id, instance_name: real.name, node: real.node, test_instance: test?.instance_name ?? null };
}

/** @param real_name The instance that is not a test copy. It may have new data if somebody has started it. */
async function removeInstances(
  session: Session,
  _permit: Permit,
  created: readonly Created[],
  real_name: string,
): Promise<void> {
  for (const { name, job } of created) {
    const conditions = { skein_if_created_by: job, skein_if_unused: name === real_name };
    const op = { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: name, shutdown_timeout: 0, ...conditions };
    await runOp(session, op).catch(({ message }: Error) =>
      warn(session, name, [`the imported disks may be inconsistent, but were not removed: ${message}`]),
    );
  }
}

/** @param confirmed Why the guest's state is unknown, if the user has confirmed that it is stopped. */
export async function importGuest(
  run: ImportRun,
  plan: GuestPlan,
  confirmed: string | null,
): Promise<Imported> {
  const { session, host, source, options, interrupt } = run;
  const { terminal } = session;
  using staging = stagingFor(run, plan.id, terminal.cwd, options);
  const guard = new SourceGuard(host, source, plan.id, terminal, confirmed);
  const created: Created[] = [];
  try {
    if (options.shutdown) {
      // The survey may be hours old, if other guests came first.
      await checkPlan(session, plan, options);
      await checkStaging(host, plan, staging, (await source.state(plan.id)).obstacles.length > 0);
      await guard.shutDown();
    }
    const imported = await transfer(run, plan, guard, staging.dir, created);
    // The import has succeeded, so a failure of the clean-up must not remove its instances.
    created.length = 0;
    await guard.release();
    staging.clear();
    return { ...imported, undo: guard.undo };
  } catch (error) {
    const cause = interrupt.controller.signal.reason ?? error;
    interrupt.controller = new AbortController();
    const is_outdated = cause instanceof SourceChanged || plan.guest.content.archive !== undefined;
    const verdict = created.length > 0 || is_outdated ? await guard.permitRollback(plan.guest) : null;
    if (verdict?.kind === 'permit') await removeInstances(session, verdict, created, plan.op.instance_name);
    else if (verdict)
      warn(session, plan.id, [verdict.message, ...created.map(({ name }) => `instance ${name} is kept`)]);
    await guard.release();
    if (is_outdated && verdict?.kind === 'permit') staging.clear();
    if (staging.usedBytes() > 0)
      terminal.err(
        `The copy is kept for the next attempt, and takes ${mibText(staging.usedBytes())}. To delete it:\n  rm -r ${shellWord(staging.dir)}\n`,
      );
    printUndo(session, guard.undo);
    throw cause;
  }
}

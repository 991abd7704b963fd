/** `skein instance enroll-certificates`, and the Secure Boot certificates in `skein instance info`. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { usesDiskGate } from '../../../src/config/disk-templates.ts';
import type { SecureBootReport } from '../../../src/config/hypervisors/secure-boot-report.ts';
import { levelHas } from '../../../src/config/levels.ts';
import type { Job } from '../../../src/config/model.ts';
import { counted } from '../../../src/text/quantities.ts';
import type { Row } from '../../output/fields.ts';
import { type Fact, list, record } from '../../output/sections.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface EnrollOptions extends SubmitOptions {
  readonly force?: boolean;
}

const report_timeout_ms = 15_000;
const resync_timeout_ms = 30_000;
const poll_ms = 250;

const unknown = (problem: string): SecureBootReport => ({ certificates: null, problem });

async function reportOf(session: Session, { uuid, status }: Row): Promise<SecureBootReport> {
  if (status === 'ERROR_nodedown' || status === 'ERROR_nodeoffline')
    return unknown('its node is unreachable');
  // The other details are useful without the certificates, which an older agent cannot report.
  return await session
    .call('instance.secure-boot', { instance: String(uuid) }, { timeout_ms: report_timeout_ms })
    .catch(({ message }: Error) => unknown(message));
}

/** Adds the field `secure_boot` to the row of an instance that has Secure Boot variables. */
export async function withCertificates(session: Session, row: Row): Promise<Row> {
  const has_store = list(row.state_disks).some((disk) => record(disk).role === 'secure_boot');
  return has_store && row.forthcoming !== true ? { ...row, secure_boot: await reportOf(session, row) } : row;
}

export function certificateFacts({ name, secure_boot }: Row): readonly Fact[] {
  if (secure_boot === undefined) return [];
  const { certificates, problem } = secure_boot as SecureBootReport;
  if (certificates === null) return [['Certificates', `not known: ${problem}`]];
  const namesIn = (variable: string): readonly string[] | string => {
    const all = certificates.present.filter((each) => each.variable === variable);
    const named = all.flatMap((each) => each.name ?? []);
    const others = all.length > named.length ? [counted(all.length - named.length, 'other certificate')] : [];
    return all.length === 0 ? 'none' : [...named, ...others];
  };
  const present: readonly Fact[] = [
    ['Boot loaders (db)', namesIn('db')],
    ['Updates (KEK)', namesIn('KEK')],
  ];
  if (certificates.missing.length === 0) return present;
  return [
    ...present,
    ['Missing', certificates.missing],
    ['On its node', problem],
    ['To add them', `skein instance enroll-certificates ${name}`],
  ];
}

const warning = (name: string): string =>
  `This will add Microsoft's Secure Boot certificates of 2023 to instance ${name}, and keep its other keys. ` +
  'BitLocker, and any other disk encryption that relies on the TPM, may then ask for its recovery key. ' +
  'Have that key at hand, or first run "manage-bde -protectors -disable C:" in the guest to suspend BitLocker.';

function printAdded(session: Session, job: Job): void {
  const added = list(job.ops[0]?.result);
  if (added.length > 0) session.print('These certificates were added:');
  for (const change of added) session.print(` - ${list(change)[1]}`);
}

/** Warns and asks, unless the job would be refused or would change nothing. */
async function checkAndConfirm(session: Session, name: string, force: boolean): Promise<void> {
  const { secure_boot } = await withCertificates(session, await session.queryOne('instance', name));
  if (secure_boot === undefined) return;
  const { certificates, problem } = secure_boot as SecureBootReport;
  if (certificates?.missing.length === 0)
    return session.terminal.err(`Instance ${name} already has all the certificates.\n`);
  if (certificates !== null && problem !== null)
    throw new CliError(
      `the node of instance ${name} cannot add the certificates: ${problem}`,
      `skein instance info ${name}`,
    );
  if (force || session.is_dry_run) session.terminal.err(`${warning(name)}\n`);
  await confirm(session, warning(name), force);
}

/**
 * A mirrored instance cannot fail over until its other replica has the new variables. The job cannot wait for
 * that, because the replicas of a stopped instance are synchronized only while no job has locked it.
 */
async function awaitOtherReplica(session: Session, name: string): Promise<void> {
  for (let waited_ms = 0; ; waited_ms += poll_ms) {
    const { mirror, disk_template } = await session.queryOne('instance', name);
    if (!usesDiskGate(String(disk_template)) || mirror === 'in sync') return;
    if (waited_ms >= resync_timeout_ms)
      return session.terminal.err(
        `WARNING: instance ${name} cannot fail over until its replicas are in sync; see skein instance info ${name}\n`,
      );
    await sleep(poll_ms);
  }
}

export function registerEnrollCertificates(parent: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(parent.command('enroll-certificates'), 'skein instance enroll-certificates win1'),
  )
    .description("add Microsoft's Secure Boot certificates of 2023 to a stopped instance")
    .argument('<instance>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(async (session, instance_name: string, options: EnrollOptions) => {
        // A leader of an earlier release would only say that it does not know the parameter.
        if (!levelHas(await session.featureLevel(), 'adding Secure Boot certificates'))
          throw new CliError(
            'adding Secure Boot certificates needs feature level 7, which all hosts must support',
            'skein cluster upgrade',
          );
        await checkAndConfirm(session, instance_name, options.force === true);
        const op = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, skein_enroll_certificates: true };
        let has_changed = false;
        const status = await submitJobs(session, [[op]], options, {
          onSuccess: (job) => printAdded(session, job),
          onResult(job) {
            has_changed = list(job.ops[0]?.result).length > 0;
          },
        });
        if (has_changed) await awaitOtherReplica(session, instance_name);
        return status;
      }),
    );
}

/** Removes what a failed import has created, and decides whether its guest may run on the source again. */

import type { Permit, Refusal } from '../../src/config/copies/rule.ts';
import { importedUuid } from '../../src/config/instances/imported-uuid.ts';
import type { Job } from '../../src/config/model.ts';
import type { Row } from '../output/fields.ts';
import type { Session } from '../runtime/session.ts';
import { type Creation, runOp } from './destination.ts';
import type { GuestPlan } from './plan.ts';

const job_timeout_ms = 30_000;

/** The leader answers, so nothing that it has accepted is missing. */
const instancesNow = (session: Session): Promise<readonly Row[]> =>
  session.query('instance', [], false, ['name', 'uuid', 'admin_state', 'nic.macs']);

async function endOf(session: Session, { name, job, ended }: Creation): Promise<Job> {
  if (typeof job !== 'number') throw new Error(`the cluster may have accepted the job that creates ${name}`);
  return (
    ended ??
    session
      .call('job.watch', { job }, { timeout_ms: job_timeout_ms })
      .catch(() => Promise.reject(new Error(`job ${job} may still create instance ${name}`)))
  );
}

/** @param is_real False for a test copy, which has run. The real one may have new data if it was used. */
async function remove(session: Session, _permit: Permit, name: string, job: Job, is_real: boolean) {
  const conditions = { skein_if_created_by: job.id, skein_if_unused: is_real };
  await runOp(session, {
    OP_ID: 'OP_INSTANCE_REMOVE',
    instance_name: name,
    shutdown_timeout: 0,
    ...conditions,
  });
}

/** Another import of the same guest may have overtaken this one. */
function twinOf({ op }: GuestPlan, instances: readonly Row[]): Row | undefined {
  const macs = (op['nics'] as readonly { mac?: string }[]).map(({ mac }) => mac?.toLowerCase());
  return instances.find(
    (row) =>
      (row['name'] === op.instance_name || row['admin_state'] === 'up') &&
      (row['nic.macs'] as readonly string[]).some((mac) => macs.includes(mac)),
  );
}

export interface Rollback {
  readonly session: Session;
  readonly plan: GuestPlan;
  readonly creations: readonly Creation[];
  /** Says whether the source still has the guest's disks, so that the imported ones may be deleted. */
  permit(): Promise<Permit | Refusal>;
  warn(text: string): void;
}

/**
 * Removes the import's instances. Returns false unless the cluster has confirmed that their jobs have ended,
 * and that the real instance is gone without having run. Each doubt is a warning.
 */
export async function removeInstances({ session, creations, permit, warn }: Rollback): Promise<boolean> {
  let is_confirmed = true;
  for (const creation of creations.filter(({ job }) => job !== 'not submitted').reverse()) {
    const { name, is_real } = creation;
    let job: Job | undefined;
    try {
      job = await endOf(session, creation);
      const uuid = importedUuid(job, 0);
      // A job that has failed has removed its instance, unless its own rollback has failed too.
      if (job.status !== 'success' && !(await instancesNow(session)).some((row) => row['uuid'] === uuid))
        continue;
      const verdict = await permit();
      if (verdict.kind !== 'permit') throw new Error(verdict.message);
      await remove(session, verdict, name, job, is_real);
    } catch (error) {
      const { message } = error as Error;
      warn(job ? `the disks of ${name} may be inconsistent, but were not removed: ${message}` : message);
      if (is_real || job === undefined) is_confirmed = false;
    }
  }
  return is_confirmed;
}

/** Returns false, with a warning, unless the cluster confirms that no other instance is this guest. */
export async function hasNoTwin({ session, plan, warn }: Rollback): Promise<boolean> {
  const doubt = await instancesNow(session).then(
    (instances) => {
      const twin = twinOf(plan, instances);
      return twin && `instance ${twin['name']} has one of its MAC addresses, and may be the same guest`;
    },
    ({ message }: Error) => `the cluster cannot confirm that it does not run the guest: ${message}`,
  );
  if (doubt) warn(doubt);
  return !doubt;
}

/**
 * Applies the DNS lookup of `name_check` to submitted opcodes. It fills in an instance's full name, and its
 * address for `ip=auto`. This happens before the job is queued, because the job locks the instance by name.
 * Problems with a name are reported later by the job itself (opcodes/name-check.ts).
 */

import { hasLimitedSubmitter } from '../../config/jobs/reason-trail.ts';
import type { OpInput } from '../../config/model.ts';
import { checkInstanceName, normalizeName } from '../../config/validate.ts';
import { isOwnName } from '../opcodes/common/name-check.ts';
import { isObject } from '../params.ts';
import type { SubmittedJob } from './submission.ts';

type Dict = Readonly<Record<string, unknown>>;
type LookUp = (name: string) => Promise<{ readonly full_name: string; readonly address: string } | null>;

/**
 * Looks the names up one at a time. Later opcodes of the same submission may still use the short name, which
 * is replaced there too.
 */
export async function withLookedUpNames(
  jobs: readonly SubmittedJob[],
  lookUp: LookUp,
): Promise<readonly SubmittedJob[]> {
  const given = new Map<unknown, string>();

  async function named<T extends Dict>(typed: T, key: string, keeps_name: boolean): Promise<T> {
    const name = typeof typed[key] === 'string' && !keeps_name ? normalizeName(typed[key]) : typed[key];
    const op = name === typed[key] ? typed : { ...typed, [key]: name };
    given.delete(name);
    if (op !== typed) given.set(typed[key], name as string);
    if (
      (op.name_check !== true && op.ip_check !== true) ||
      typeof name !== 'string' ||
      checkInstanceName(name) !== null
    )
      return op;
    const found = await lookUp(name);
    if (found === null || !isOwnName(name, found.full_name)) return op;
    const full = keeps_name ? name : found.full_name.toLowerCase();
    given.set(name, full).set(typed[key], full);
    const filled = (nic: unknown) =>
      isObject(nic) && nic.ip === 'auto' ? { ...nic, ip: found.address } : nic;
    return { ...op, [key]: full, ...(Array.isArray(op.nics) && { nics: op.nics.map(filled) }) };
  }

  async function opOf(op: OpInput, keeps_name: boolean): Promise<OpInput> {
    if (op.OP_ID === 'OP_INSTANCE_CREATE') return named(op, 'instance_name', keeps_name);
    if (op.OP_ID === 'OP_INSTANCE_MULTI_ALLOC' && Array.isArray(op.instances)) {
      const instances: unknown[] = [];
      for (const one of op.instances)
        instances.push(isObject(one) ? await named(one, 'instance_name', keeps_name) : one);
      return { ...op, instances };
    }
    const key = op.kind === 'instance' ? 'name' : 'instance_name';
    const meant = given.has(op[key]) ? { ...op, [key]: given.get(op[key]) } : op;
    return op.OP_ID === 'OP_INSTANCE_RENAME' ? named(meant, 'new_name', keeps_name) : meant;
  }

  const done: SubmittedJob[] = [];
  for (const job of jobs) {
    // The name must not change if the submitter has limited rights, because they were checked against the
    // name as it was typed.
    const keeps_name = hasLimitedSubmitter(job.reason);
    const ops: OpInput[] = [];
    for (const op of job.ops) ops.push(await opOf(op, keeps_name));
    done.push({ ...job, ops });
  }
  return done;
}

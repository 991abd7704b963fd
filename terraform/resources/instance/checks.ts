/**
 * The dry runs with which a plan finds missing rights, missing capacity and invalid settings of an instance.
 */

import { namesAllowed } from '../../../src/config/access/api-token.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { hasReason, infoOf, withInfo } from '../../../src/errors/error-info.ts';
import { namesNicCount } from '../../../src/errors/released-messages.ts';
import { dryRun, type JobFailed } from '../../cluster/jobs.ts';
import { type Context, inTurn, ownProject, type Session } from '../../cluster/session.ts';
import { isAboutProject } from '../ownership.ts';
import { withoutNewGroups } from '../security-group.ts';
import type { Disk, Instance } from './attributes.ts';
import { diskChanges } from './devices.ts';
import { dryCreation } from './dry-creation.ts';
import { changes, creation, hasCloudInitData } from './opcodes.ts';

const lacksCapacity = (failure: JobFailed | null): boolean => failure?.code === 'insufficient_resources';

/** An instance policy may require the NICs that a check had to leave out. */
const lacksNics = ({ nic }: Instance, failure: JobFailed | null): boolean =>
  nic.length === 0 && namesNicCount(failure?.message ?? '');

function reportCapacity({ session, warn }: Context, failure: Error): void {
  const message = `${hasReason(failure, 'quota-exceeded') ? '' : 'the cluster lacks capacity: '}${failure.message}`;
  if (session.check_capacity)
    throw withInfo(
      new Error(`${message}. If this apply frees enough, set check_capacity = false in the provider block`),
      infoOf(failure),
    );
  warn(message);
}

function report(context: Context, failure: JobFailed | null): void {
  if (failure === null) return;
  if (!lacksCapacity(failure)) throw failure;
  reportCapacity(context, failure);
}

const awaitsPool = ({ pending }: Session, { pool }: Disk): boolean =>
  pending.has(`skein_storage_pool/${pool}`);

/**
 * Leaves out the images, networks, pools and security groups that the same apply has yet to create or change.
 */
function withoutPending(session: Session, wanted: Instance, present?: Instance): Instance {
  const { pending } = session;
  const existing = (name: string | null = null) => (pending.has(`skein_image/${name}`) ? null : name);
  const awaits_network = wanted.nic.some(({ network }) => pending.has(`skein_network/${network}`));
  return {
    ...wanted,
    image: existing(wanted.image),
    disk: wanted.disk.map((disk) => (awaitsPool(session, disk) ? { ...disk, pool: undefined } : disk)),
    iso: existing(wanted.iso),
    second_iso: existing(wanted.second_iso),
    device: wanted.device.flatMap((block) =>
      pending.has(`skein_device_pool/${block.name}`)
        ? (present?.device.filter(({ name }) => name === block.name) ?? [])
        : block,
    ),
    nic: awaits_network ? (present?.nic ?? []) : wanted.nic.map((nic) => withoutNewGroups(session, nic)),
  };
}

/**
 * Checks the instance that will replace an existing one. The apply destroys the old instance first, so
 * mistakes must be found now, although the old instance still holds its name, addresses and capacity.
 */
async function checkSuccessor(context: Context, wanted: Instance): Promise<void> {
  const { session } = context;
  // This dry run fails because the name is taken. It still checks the rights, because the cluster would
  // otherwise not accept the job.
  await dryRun(context, [creation(wanted)]);
  const allowed = ownProject(session) ? ['*'] : namesAllowed(session.caller.rights, 'instance', 'create');
  const pattern = allowed.find((each) => each.includes('*'));
  if (!pattern) return context.warn(`the replacement of ${wanted.name} cannot be checked with this token`);
  const name = pattern.replace('*', 'replacement-check');
  const nic = wanted.nic.map((each) => ({ ...each, ip: each.network ? 'pool' : each.ip, mac: null }));
  const device = wanted.device.map((each) => ({ ...each, addresses: null }));
  const { failure, warnings } = await dryRun(context, [
    creation({ ...wanted, name, nic, device, tags: [], placement_rules: [] }),
  ]);
  for (const warning of warnings) context.warn(warning.replaceAll(name, wanted.name));
  if (failure === null || lacksNics(wanted, failure)) return;
  const message = failure.message.replaceAll(name, wanted.name);
  if (!lacksCapacity(failure)) throw withInfo(new Error(message), infoOf(failure));
  context.warn(`the new ${wanted.name} fits only if destroying the old one frees enough: ${message}`);
}

export async function checkCreate(context: Context, wanted: Instance): Promise<void> {
  const { session } = context;
  const checked = withoutPending(session, wanted);
  if (session.managed.has(`skein_instance/${wanted.name}`))
    return inTurn(session, () => checkSuccessor(context, checked));
  const { failure, warnings } = await dryCreation(context, creation(checked));
  for (const warning of warnings) context.warn(warning);
  if (lacksCapacity(failure) && wanted.disk.some((disk) => awaitsPool(session, disk)))
    return context.warn(
      `the capacity for ${wanted.name} cannot be checked until its storage pool is applied`,
    );
  if (lacksNics(checked, failure))
    return context.warn(`${wanted.name} could not be checked without NICs: ${failure?.message}`);
  report(context, failure);
}

/**
 * Returns whether an earlier opcode of the job may remove the cause of the failure. A dry run does not see
 * the effects of earlier opcodes.
 */
function mayBeResolved(ops: readonly OpInput[], failure: JobFailed): boolean {
  const { op, code } = failure;
  const follows = (id: string): boolean => ops.slice(0, op).some(({ OP_ID }) => OP_ID === id);
  if (ops[op]?.OP_ID === 'OP_TAGS_SET') return follows('OP_TAGS_DEL');
  if (ops[op]?.OP_ID === 'OP_INSTANCE_STARTUP') return follows('OP_INSTANCE_SET_PARAMS');
  if (ops[op]?.OP_ID === 'OP_INSTANCE_SET_PROJECT') return follows('OP_INSTANCE_SET_PARAMS');
  if (
    ops[op]?.OP_ID === 'OP_INSTANCE_MOVE_DISK' &&
    code !== 'unknown_entity' &&
    ops
      .slice(0, op)
      .some((each) => each.OP_ID === 'OP_INSTANCE_SET_PARAMS' && (each['disk_template'] || each['disks']))
  )
    return true;
  if (follows('OP_INSTANCE_SET_PROJECT') && isAboutProject(failure)) return true;
  return code === 'wrong_state' && follows('OP_INSTANCE_SHUTDOWN');
}

export async function checkUpdate(context: Context, present: Instance, wanted: Instance): Promise<void> {
  if (!wanted.cloud_init && hasCloudInitData(wanted))
    context.warn(`${wanted.name} needs cloud_init = true to get its SSH keys, user data and name servers`);
  // Name each deleted disk, because Terraform shows the blocks by position, and its plan may seem to delete a
  // different one.
  for (const { name, size_mib } of diskChanges(present, wanted).deleted)
    context.warn(`disk ${name} of ${present.name} (${size_mib} MiB) will be deleted with its data`);
  const ops = changes(present, withoutPending(context.session, wanted, present));
  const { failure, warnings } = await dryRun(context, ops);
  // If the node lacks the memory, the cluster only warns. Treat that as a refusal, because the guest would
  // not start again.
  const refusal = warnings.find((warning) => wanted.running && warning.startsWith(`${present.node}: `));
  for (const warning of warnings) if (warning !== refusal) context.warn(warning);
  if (failure && !mayBeResolved(ops, failure)) report(context, failure);
  if (refusal) reportCapacity(context, new Error(refusal));
}

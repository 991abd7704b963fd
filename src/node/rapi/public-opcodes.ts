/**
 * The opcodes that `POST /skein/v1/jobs` accepts. This is a list of what is allowed, so a new opcode stays internal until
 * it declares `rights` or is named here. Pure.
 */
import type { OpInput } from '../../config/model.ts';
import { opcodes } from '../../ops/opcodes/registry.ts';
import { HttpError } from './http-error.ts';
import { isDict, shortened } from './request.ts';
import { fillOpcode } from './resource.ts';

/** A token needs `cluster:modify` for these, or the right to tag. */
const without_rights: readonly string[] = [
  'OP_BACKUP_SCHEDULE_ADD',
  'OP_BACKUP_SCHEDULE_REMOVE',
  'OP_BACKUP_SCHEDULE_RUN',
  'OP_BACKUP_SCHEDULE_SET_PARAMS',
  'OP_BALANCE_RUN',
  'OP_CLUSTER_SET_PARAMS',
  'OP_CLUSTER_VERIFY',
  'OP_DISK_REMOVE',
  'OP_GROUP_ASSIGN_NODES',
  'OP_GROUP_EVACUATE',
  'OP_IMAGE_ADD',
  'OP_IMAGE_REMOVE',
  'OP_INSTANCE_CHANGE_GROUP',
  'OP_INSTANCE_MOVE',
  'OP_INSTANCE_VERIFY_DISKS',
  'OP_MAINTENANCE_RUN',
  'OP_NETWORK_CONNECT',
  'OP_NETWORK_DISCONNECT',
  'OP_NODE_REMOVE',
  'OP_NODE_UNDRAIN',
  'OP_TAGS_DEL',
  'OP_TAGS_SET',
];

export const public_opcodes: readonly string[] = [...opcodes.values()]
  .filter(({ id, rights }) => rights !== undefined || without_rights.includes(id))
  .map(({ id }) => id)
  .sort();

/** With these, a job would pass for one of the cluster's own. */
const internal_params = ['skein_repair', 'skein_if_ended', 'admin_state_source'];

const tagged_kinds: readonly unknown[] = ['cluster', 'instance', 'network', 'node', 'nodegroup'];

/** @throws HttpError 400 for a malformed opcode, 403 for an internal opcode or parameter */
export function readPublicOpcode(given: unknown): OpInput {
  if (!isDict(given) || typeof given['OP_ID'] !== 'string')
    throw new HttpError(400, `Invalid opcode ${shortened(given)}: expected an object with OP_ID`);
  const { OP_ID: id, ...params } = given;
  if (!opcodes.has(id)) throw new HttpError(400, `Unknown opcode ${shortened(id)}`);
  if (!public_opcodes.includes(id))
    throw new HttpError(403, `Forbidden: ${id} cannot be submitted through this route`);
  const op = fillOpcode(id, params, {});
  const internal = internal_params.find((name) => Object.hasOwn(op, name));
  if (internal) throw new HttpError(403, `Forbidden: the parameter ${internal} is internal`);
  // The check of rights looks the object up by its kind.
  if (id.startsWith('OP_TAGS_') && !tagged_kinds.includes(op['kind']))
    throw new HttpError(400, `Invalid kind ${shortened(op['kind'])}: expected ${tagged_kinds.join(', ')}`);
  return op;
}

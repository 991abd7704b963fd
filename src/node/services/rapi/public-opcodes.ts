/** The opcodes that `POST /skein/v1/jobs` accepts: those whose `rights` do not make them internal. Pure. */
import type { OpInput } from '../../../config/model.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';
import { bodyOf, objectOf } from './body-schema.ts';
import { isDict } from './request.ts';
import { fillOpcode } from './resource.ts';

export const public_opcodes: readonly string[] = [...opcodes.values()]
  .filter(
    ({ rights }) => rights === 'cluster' || (rights !== 'internal' && ('kind' in rights || rights.public)),
  )
  .map(({ id }) => id)
  .sort();

/**
 * Clients may not set these parameters, which would make a job look like one that the cluster has submitted
 * itself.
 */
export const internal_params = ['skein_repair', 'skein_cause', 'skein_if_ended', 'admin_state_source'];

/** The JSON Schema of what {@link readPublicOpcode} accepts for this opcode. */
export function publicOpcodeSchema(id: string): object {
  const { properties, required } = bodyOf(id, internal_params);
  return { title: id, ...objectOf({ OP_ID: { const: id }, ...properties }, ['OP_ID', ...required]) };
}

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
  checkTagKind(op);
  return op;
}

/**
 * Validates the `kind` of a tag opcode, because the check of rights looks up the tagged object by its kind.
 * @throws HttpError 400
 */
export function checkTagKind(op: OpInput): void {
  if (op.OP_ID.startsWith('OP_TAGS_') && !tagged_kinds.includes(op['kind']))
    throw new HttpError(400, `Invalid kind ${shortened(op['kind'])}: expected ${tagged_kinds.join(', ')}`);
}

/**
 * Decides which jobs a user may submit as a member of a project (tenant), by their role in it. All opcodes of
 * such a job must belong to one project. This file does no I/O.
 */

import type { OpInput, Project } from '../../../../config/model.ts';
import { because, infoOf } from '../../../../errors/error-info.ts';
import { confine, member_ops } from '../../../../ops/members/member-ops.ts';
import { shownFields } from '../../../../ops/members/member-text.ts';
import { backedUpInstance, findVisibleInstance } from '../../../../ops/members/object-rules.ts';
import { reserved, unavailable } from '../../../../ops/members/scope.ts';
import { findDetached } from '../../../../ops/opcodes/disk/detached-disks.ts';
import { opcodes } from '../../../../ops/opcodes/registry.ts';
import { OpError } from '../../../../ops/types.ts';
import { type Bearer, hasRole } from '../../../base/api/bearer.ts';
import { HttpError, shortened } from '../../../base/api/http-error.ts';

/** The number of opcodes is limited because a job holds its locks until its last opcode ends. */
const max_ops = 16;

/**
 * Returns the project that owns the object on which the opcode acts, or undefined if the caller cannot see
 * such an object.
 */
function ownerOfObject(who: Bearer, op: OpInput): string | undefined {
  const { state } = who;
  const isVisible = (project: string | undefined): boolean => hasRole(who, project, 'viewer');
  if (op.OP_ID === 'OP_INSTANCE_CREATE') return undefined;
  const disks = op.OP_ID === 'OP_DISK_REMOVE' ? findDetached(state, String(op['disk'])) : [];
  const owners = [
    findVisibleInstance(state, op['instance_name'] ?? op['name'], ({ project }) => isVisible(project))
      ?.project,
    state.get('images', String(op['image_name'] ?? ''))?.project,
    state.get('security_groups', String(op['firewall_name'] ?? ''))?.project,
    state.get('backup_schedules', String(op['schedule_name'] ?? ''))?.project,
    ...disks.map(({ detached }) => detached?.project),
  ].filter(isVisible);
  if (owners.length > 1) throw new HttpError(400, 'several objects have this name: expected a UUID');
  return owners[0];
}

/**
 * Returns the project that a member has named, or else their only project.
 * @throws HttpError
 */
export function chosenProject(who: Bearer, named: unknown): Project {
  const names = [...(who.roles?.keys() ?? [])];
  if (named == null && names.length > 1)
    throw new HttpError(400, `project is required: expected one of ${names.join(', ')}`);
  const name = String(named ?? names[0]);
  const project = names.includes(name) ? who.state.get('projects', name) : undefined;
  if (project === undefined)
    throw new HttpError(403, `Forbidden: you have no role in the project ${shortened(name)}`, {
      info: because('project-refuses'),
    });
  return project;
}

function projectOf(who: Bearer, op: OpInput): Project {
  if (Array.isArray(op['instances'])) return chosenProject(who, op['instances'][0]?.project);
  const { params, creates } = member_ops.get(op.OP_ID)!;
  const named = op['project'] ?? op['project_name'] ?? ownerOfObject(who, op);
  if (
    named !== undefined ||
    who.roles?.size === 1 ||
    creates?.(op) ||
    params['instance_name'] === backedUpInstance
  )
    return chosenProject(who, named);
  throw unavailable('single object named', op[Object.keys(params)[0]!]);
}

function confineAll(who: Bearer, ops: readonly OpInput[]): MemberJob {
  const other = ops.find(({ OP_ID }) => !member_ops.has(OP_ID) || !opcodes.has(OP_ID));
  if (other !== undefined) throw reserved(shortened(other.OP_ID));
  if (ops.length > max_ops) throw reserved(`more than ${max_ops} opcodes in one job`);
  // A schedule run is exempt from the project's share of the job slots, so other opcodes in its job would
  // escape that limit. They would also hold locks that the run's child jobs wait for.
  if (ops.length > 1 && ops.some(({ OP_ID }) => OP_ID === 'OP_BACKUP_SCHEDULE_RUN'))
    throw reserved('OP_BACKUP_SCHEDULE_RUN together with other opcodes');
  const project = projectOf(who, ops[0]!);
  const confined = ops.map((op) => {
    const { role } = member_ops.get(op.OP_ID)!;
    if (!hasRole(who, project.name, role))
      throw new HttpError(
        403,
        `Forbidden: ${op.OP_ID} needs the role ${role} in the project ${project.name}`,
      );
    return confine(opcodes.get(op.OP_ID)!, { state: who.state, project, op });
  });
  return { ops: confined, project: project.uuid };
}

interface MemberJob {
  readonly ops: readonly OpInput[];
  /** The project's UUID. */
  readonly project: string;
}

/**
 * Checks a job against the caller's project roles, and returns it confined to one project.
 * @throws HttpError
 */
export function permitByRole(who: Bearer, ops: readonly OpInput[]): MemberJob {
  try {
    return confineAll(who, ops);
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    const info = shownFields(infoOf(error), error.message);
    if (error.kind === 'ParameterError') throw new HttpError(400, error.message, { info });
    if (error.ecode === 'already_exists') throw new HttpError(409, error.message, { info });
    throw new HttpError(403, `Forbidden: ${error.message}`, { info });
  }
}

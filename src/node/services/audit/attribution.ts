/**
 * Determines which project an audit record belongs to. That project's admins can read the record, so in case
 * of doubt it belongs to no project. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { jobKey } from '../../../config/keys.ts';
import { limits } from '../../../config/limits.ts';
import type { Instance, Job, Project } from '../../../config/model.ts';
import { findNamed, findNamedInstance } from '../../../ops/engine/full-names.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { fieldOf } from './describe.ts';
import type { AuditEvent } from './record.ts';

/**
 * Returns the name of the project that an opcode or the parameters of a method refer to.
 * @param member_of The caller's projects, if the caller has only roles in projects. The result is then one of
 * them.
 */
function ownerOf(state: StateView, source: unknown, member_of?: readonly string[]): string | undefined {
  if (member_of?.length === 1) return member_of[0];
  const text = (...names: string[]): string =>
    names.map((name) => fieldOf(source, name)).find((value) => typeof value === 'string') ?? '';
  const word = text('kind') === 'instance' ? text('name') : text('instance_name', 'instance');
  const object =
    (member_of ? findOwnInstance(state, word, member_of) : findNamedInstance(state, word)) ??
    state.get('images', text('image_name')) ??
    state.get('security_groups', text('firewall_name'));
  const name = text('project_name', 'project') || object?.project;
  if (member_of === undefined) return name;
  return member_of.find((each) => each === name);
}

/**
 * Finds an instance among those of the given projects. An abbreviated name needs a search through these
 * projects, but a full name can be looked up directly.
 */
function findOwnInstance(state: StateView, word: string, member_of: readonly string[]): Instance | undefined {
  const found = findNamedInstance(state, word);
  if (found?.name === word && member_of.includes(found.project ?? '')) return found;
  return findNamed(
    member_of.flatMap((name) => state.find('instances', `project ${name}`)),
    word,
  );
}

function commonProject(
  state: StateView,
  sources: readonly unknown[],
  member_of?: readonly string[],
): Project | undefined {
  const name = sources.length === 0 ? undefined : ownerOf(state, sources[0], member_of);
  if (name === undefined || sources.some((source) => ownerOf(state, source, member_of) !== name))
    return undefined;
  return state.get('projects', name);
}

export function jobProject(state: StateView, job: Job): Project | undefined {
  if (job.project !== undefined) return projectByUuid(state, job.project);
  if (state.count('projects') === 0) return undefined;
  return commonProject(
    state,
    job.ops.map(({ input }) => input),
  );
}

export function eventProject(state: StateView, event: AuditEvent): Project | undefined {
  const job = event.job && event.job > 0 ? state.get('jobs', jobKey(event.job)) : undefined;
  if (job && event.kind !== 'refusal') return jobProject(state, job);
  return commonProject(state, event.sources?.slice(0, limits.ops_per_job) ?? [], event.member_of);
}

/** Which project a record belongs to. That project's admins can read it, so in case of doubt it belongs to none. Pure. */
import type { StateView } from '../../../config/api.ts';
import { jobKey } from '../../../config/keys.ts';
import { limits } from '../../../config/limits.ts';
import type { Job, Project } from '../../../config/model.ts';
import { findNamed, findNamedInstance } from '../../../ops/engine/full-names.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { fieldOf } from './describe.ts';
import type { AuditEvent } from './record.ts';

/** The name of the project that an opcode or the parameters of a method refer to. */
function ownerOf(state: StateView, source: unknown, member_of?: readonly string[]): string | undefined {
  const text = (...names: string[]): string =>
    names.map((name) => fieldOf(source, name)).find((value) => typeof value === 'string') ?? '';
  const word = text('kind') === 'instance' ? text('name') : text('instance_name', 'instance');
  const own = member_of?.flatMap((name) => state.find('instances', `project ${name}`));
  const object =
    (own ? findNamed(own, word) : findNamedInstance(state, word)) ??
    state.get('images', text('image_name')) ??
    state.get('security_groups', text('firewall_name'));
  const name = text('project_name', 'project') || object?.project;
  if (member_of === undefined) return name;
  return member_of.length === 1 ? member_of[0] : member_of.find((each) => each === name);
}

function commonProject(
  state: StateView,
  sources: readonly unknown[],
  member_of?: readonly string[],
): Project | undefined {
  const [name, ...others] = new Set(sources.map((source) => ownerOf(state, source, member_of)));
  return name === undefined || others.length > 0 ? undefined : state.get('projects', name);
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

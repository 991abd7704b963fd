/** Builds the audit records of a job that has ended. This file does no I/O. */
import type { StateView } from '../../../config/api.ts';
import type { Job, OpInput, Project } from '../../../config/model.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { jobProject } from './attribution.ts';
import { endOfJob, valuesOf } from './describe.ts';
import { JobChanges } from './job-changes.ts';
import { type AuditRecord, shortHash } from './record.ts';

/**
 * Facts that are noted while a job is unfinished, because the job may remove, rename or move its instances.
 */
export interface JobFacts {
  readonly project: Project | undefined;
  readonly changes: JobChanges;
  /** For each opcode, the names of the other objects that it refers to by UUID. */
  readonly names: readonly Readonly<Record<string, string>>[];
  /** The instance that each opcode refers to, if any. */
  readonly instances: readonly (
    | { readonly name: string; readonly project: Project | undefined }
    | undefined
  )[];
}

const instanceParam = (input: OpInput): string => (input['kind'] === 'instance' ? 'name' : 'instance_name');

const object_params = ['name', 'node_name', 'group_name', 'network_name', 'target_node'];

function namesOf(state: StateView, input: OpInput): Readonly<Record<string, string>> {
  const names: Record<string, string> = {};
  for (const param of object_params) {
    const [uuid] = valuesOf([input], param);
    const found =
      uuid && (state.get('nodes', uuid) ?? state.get('groups', uuid) ?? state.get('networks', uuid));
    if (found) names[param] = found.name;
  }
  return names;
}

export function jobFacts(state: StateView, job: Job, known?: JobFacts): JobFacts {
  const instanceOf = (input: OpInput): JobFacts['instances'][number] => {
    const ref = input[instanceParam(input)] ?? input['instance_uuid'];
    const found = typeof ref === 'string' ? findNamedInstance(state, ref) : undefined;
    if (found === undefined) return undefined;
    // A job that was submitted with a project role refers to its instance by UUID, but people search the
    // audit trail by name.
    const name = ref === found.uuid ? found.name : String(ref);
    return { name, project: state.get('projects', found.project ?? '') };
  };
  return {
    project: known?.project ?? jobProject(state, job),
    changes: known?.changes ?? new JobChanges(),
    names: known?.names ?? job.ops.map(({ input }) => namesOf(state, input)),
    instances: known?.instances ?? job.ops.map(({ input }) => instanceOf(input)),
  };
}

/**
 * Returns the records of a finished job. If the job moved an instance out of a project, that project gets a
 * record of its own, which does not name the new project.
 */
export function jobRecords(
  job: Job,
  { project, instances, names, changes }: JobFacts,
): readonly AuditRecord[] {
  const ops = job.ops.map((op, at) => {
    const name = instances[at]?.name;
    return { ...op, input: { ...op.input, ...names[at], ...(name && { [instanceParam(op.input)]: name }) } };
  });
  const departures = ops.flatMap((op, at) => {
    const former = instances[at]?.project;
    const has_moved = op.input.OP_ID === 'OP_INSTANCE_SET_PROJECT' && op.status === 'success';
    if (!has_moved || former === undefined || former.uuid === project?.uuid) return [];
    const record = endOfJob(
      { ...job, status: 'success', ops: [{ ...op, input: { ...op.input, project: null } }] },
      former,
    );
    return { ...record, id: shortHash(`${record.id} ${at}`) };
  });
  return [endOfJob({ ...job, ops }, project, changes.found), ...departures];
}

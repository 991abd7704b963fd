/**
 * What Ganeti's programs print on standard output around the jobs of a command. Scripts look for these lines.
 * Pure.
 */
import type { Job, OpInput } from '../../src/config/model.ts';

export interface JobLines {
  /** With --submit, for each job. Absent: its number. */
  readonly submitted?: (id: number, at: number) => string;
  /** Before the jobs of the command, or the jobs that one of them has left, are waited for. */
  readonly begun?: (ids: readonly number[], are_left: boolean) => readonly string[];
  /** Before each job is waited for. `at` counts the command's own jobs first. */
  readonly waiting?: (id: number, at: number) => readonly string[];
  /** Prints the result of a job that succeeded, in place of what `skein` prints. */
  readonly result?: (job: Job) => readonly string[];
  /** When all have ended. */
  readonly closing?: (ended: readonly Job[]) => readonly string[];
}

const submittedJobs = (ids: readonly number[]): readonly string[] =>
  ids.length === 0 ? [] : [`Submitted jobs ${ids.join(', ')}`];

const failures = (jobs: readonly Job[]): number => jobs.filter(({ status }) => status !== 'success').length;

/** One job for each instance. */
function oneForEach(ops: readonly OpInput[], announced = ops.length > 1): JobLines {
  return {
    submitted: (id, at) => `${id}: ${ops[at]?.instance_name}`,
    begun: (ids) => (announced ? submittedJobs(ids) : []),
    waiting: (id, at) => [`Waiting for job ${id} for ${ops[at]?.instance_name} ...`],
  };
}

/** One job, which leaves others to do the work. */
const leaving: JobLines = {
  begun: (ids, are_left) => (are_left ? submittedJobs(ids) : []),
  waiting: (id, at) => (at === 0 ? [] : [`Waiting for job ${id} ...`]),
};

/** The same with a closing line, which Ganeti omits when the first job fails. */
function closedBy(good: string, during: string): JobLines {
  return {
    ...leaving,
    closing([first, ...left]) {
      if (first?.status !== 'success') return [];
      return [failures(left) === 0 ? good : `There were ${failures(left)} errors ${during}.`];
    },
  };
}

/** Ganeti is written in Python, and so are its yes, no and nothing. */
export function pythonText(value: unknown): string {
  if (value === null || value === undefined) return 'None';
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

function modified(what: string, ...notes: readonly string[]): JobLines {
  return {
    result({ ops }) {
      const changes = ops[0]?.result;
      if (!Array.isArray(changes) || changes.length === 0) return [];
      const lines = changes.map(([key, value]) => ` - ${String(key).padEnd(5)} -> ${pythonText(value)}`);
      return [`Modified ${what}`, ...lines, ...notes];
    },
  };
}

const next_start =
  "Please don't forget that most parameters take effect only at the next (re)start of the instance initiated by ganeti; restarting from within the instance will not be enough.";

const evacuated = closedBy('All instances evacuated successfully.', 'during the evacuation');

/** @param called the program and the words of its command */
export function jobLines(
  [program, command]: readonly string[],
  jobs: readonly (readonly OpInput[])[],
): JobLines {
  const ops = jobs.flatMap((job) => job.slice(0, 1));
  const [op] = ops;
  // These begin with the opcode of `modify`.
  if (op === undefined || command === 'power' || command === 'add') return {};
  switch (`${program} ${op.OP_ID}`) {
    case 'gnt-instance OP_INSTANCE_STARTUP':
    case 'gnt-instance OP_INSTANCE_SHUTDOWN':
    case 'gnt-instance OP_INSTANCE_REBOOT':
    case 'gnt-instance OP_INSTANCE_REINSTALL':
      return oneForEach(ops);
    case 'gnt-instance OP_INSTANCE_SET_PARAMS':
      return modified(`instance ${op.instance_name}`, next_start);
    case 'gnt-instance OP_INSTANCE_RENAME':
      return { result: (job) => [`Instance '${op.instance_name}' renamed to '${job.ops[0]?.result}'`] };
    case 'gnt-instance OP_INSTANCE_MULTI_ALLOC':
      return closedBy('All instances created successfully.', 'during the creation');
    case 'gnt-instance OP_INSTANCE_CHANGE_GROUP':
      return closedBy(
        `Instance '${op.instance_name}' changed group successfully.`,
        `while changing group of instance '${op.instance_name}'`,
      );
    case 'gnt-node OP_NODE_MIGRATE':
      return closedBy('All instances migrated successfully.', 'during the node migration');
    case 'gnt-node OP_NODE_EVACUATE':
    case 'gnt-group OP_GROUP_EVACUATE':
      return evacuated;
    case 'gnt-node OP_INSTANCE_FAILOVER':
      return {
        ...oneForEach(ops, true),
        closing: (ended) =>
          failures(ended) === 0
            ? [`All ${ended.length} instance(s) failed over successfully.`]
            : [
                'There were errors during the failover:',
                `${failures(ended)} error(s) out of ${ended.length} instance(s).`,
              ],
      };
    case 'gnt-node OP_NODE_SET_PARAMS':
      return modified(`node ${op.node_name}`);
    case 'gnt-group OP_GROUP_SET_PARAMS':
      return modified(`node group ${op.group_name}`);
    case 'gnt-cluster OP_CLUSTER_VERIFY_DISKS':
      return leaving;
    default:
      return {};
  }
}

/**
 * The lines that Ganeti's programs print on standard output before and after the jobs of a command. Scripts
 * search for these lines. This module does no I/O.
 */
import type { Job, OpInput } from '../../src/config/model.ts';

export interface JobLines {
  /**
   * Returns the line that is printed for each job with `--submit`, which does not wait for the jobs. `at` is
   * the job's position. If this is undefined, the job's ID is printed.
   */
  readonly submitted?: (id: number, at: number) => string;
  /**
   * The lines printed before waiting for the command's jobs. It is called again, with `are_left` set, before
   * waiting for the child jobs that those jobs have submitted.
   */
  readonly begun?: (ids: readonly number[], are_left: boolean) => readonly string[];
  /**
   * The lines printed before waiting for each job. `at` is the job's position; the command's own jobs come
   * before child jobs.
   */
  readonly waiting?: (id: number, at: number) => readonly string[];
  /** The lines for the result of a successful job, which replace the output of `skein`. */
  readonly result?: (job: Job) => readonly string[];
  /** The lines printed after all jobs have ended. */
  readonly closing?: (ended: readonly Job[]) => readonly string[];
}

const submittedJobs = (ids: readonly number[]): readonly string[] =>
  ids.length === 0 ? [] : [`Submitted jobs ${ids.join(', ')}`];

const failures = (jobs: readonly Job[]): number => jobs.filter(({ status }) => status !== 'success').length;

/** The lines for a command that submits one job for each instance. */
function oneForEach(ops: readonly OpInput[], announced = ops.length > 1): JobLines {
  return {
    submitted: (id, at) => `${id}: ${ops[at]?.instance_name}`,
    begun: (ids) => (announced ? submittedJobs(ids) : []),
    waiting: (id, at) => [`Waiting for job ${id} for ${ops[at]?.instance_name} ...`],
  };
}

/** The lines for a command with a single job that submits child jobs to do the work. */
const with_child_jobs: JobLines = {
  begun: (ids, are_left) => (are_left ? submittedJobs(ids) : []),
  waiting: (id, at) => (at === 0 ? [] : [`Waiting for job ${id} ...`]),
};

/**
 * Returns the lines for a job with child jobs, plus a closing summary. Ganeti omits the summary if the first
 * job fails.
 */
function closedBy(good: string, during: string): JobLines {
  return {
    ...with_child_jobs,
    closing([first, ...left]) {
      if (first?.status !== 'success') return [];
      return [failures(left) === 0 ? good : `There were ${failures(left)} errors ${during}.`];
    },
  };
}

/** Formats a value as Ganeti's Python code prints it, with `True`, `False` and `None`. */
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

/**
 * Returns the lines that Ganeti prints for a command. The first argument holds the program's name and the
 * words of the command.
 */
export function jobLines(
  [program, command]: readonly string[],
  jobs: readonly (readonly OpInput[])[],
): JobLines {
  const ops = jobs.flatMap((job) => job.slice(0, 1));
  const [op] = ops;
  // `gnt-node power` and `gnt-node add` may begin with the same opcode as `gnt-node modify`, but must not
  // print its lines.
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
      return with_child_jobs;
    default:
      return {};
  }
}

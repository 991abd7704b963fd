/**
 * Crash injection for tests. It kills the agent with SIGKILL at the n-th Raft entry of a job, so that a test
 * can kill the leader at every step of a job without depending on timing. It exists only in agents started
 * with SKEIN_TEST=1, does nothing until it is armed through the API method `test.crash`, and fires once per
 * process. It must never change what is proposed.
 */
import type { Command } from '../../../config/commands.ts';

/**
 * When the agent is killed:
 * - `before`: The action that the entry would record has happened, but the entry has not been proposed.
 * - `during`: The entry has been proposed, and may or may not be committed.
 * - `after`: The entry has been committed and applied, but the proposer has not been notified.
 */
export type CrashMoment = 'before' | 'during' | 'after';

export interface CrashOrder {
  readonly job: number;
  /**
   * The entry at which to crash, counted from 0 among the job's entries that this process proposes. If null,
   * entries are only counted.
   */
  readonly entry: number | null;
  readonly moment: CrashMoment;
}

export interface CrashPoint {
  /** Replaces any earlier crash order, and restarts the count at 0. */
  arm(order: CrashOrder): void;
  /** Returns the labels (`type name`) of the job's entries that have been proposed since `arm`. */
  seen(): readonly string[];
  wrap<T>(propose: (command: Command) => Promise<T>): (command: Command) => Promise<T>;
}

interface JobEntry {
  readonly job: number;
  readonly label: string;
}

/** Returns the job and a label for a command of the job engine, or null for any other command. */
function jobEntry(command: Command): JobEntry | null {
  switch (command.type) {
    case 'job-start':
    case 'job-end':
    case 'op-start':
    case 'op-log':
    case 'op-end':
      return { job: command.job, label: command.type };
    case 'step-begin':
      return { job: command.step.job, label: `step-begin ${command.step.name}` };
    case 'step-end':
      return {
        job: command.job,
        label: `step-end ${command.begin?.name ?? command.step} ${command.status}`,
      };
    case 'batch': {
      const entries = command.commands.map(jobEntry).filter((entry) => entry !== null);
      const [first] = entries;
      return first ? { job: first.job, label: entries.map(({ label }) => label).join('+') } : null;
    }
    default:
      return null;
  }
}

/** This delay is shorter than a synced write plus a reply takes. */
const during_ms = 1;

/** @param die Ends the process immediately, so that no further code runs. */
export function createCrashPoint(
  after: (delay_ms: number, fn: () => void) => unknown,
  die: () => void,
): CrashPoint {
  let order: CrashOrder | null = null;
  let labels: string[] = [];
  return {
    arm(next) {
      order = next;
      labels = [];
    },
    seen: () => labels,
    wrap: (propose) => async (command) => {
      const entry = jobEntry(command);
      if (order === null || entry?.job !== order.job) return propose(command);
      const due = labels.length === order.entry;
      labels.push(entry.label);
      if (!due) return propose(command);
      if (order.moment === 'before') die();
      const proposed = propose(command);
      if (order.moment === 'during') {
        after(during_ms, die);
        return proposed;
      }
      const result = await proposed;
      die();
      return result;
    },
  };
}

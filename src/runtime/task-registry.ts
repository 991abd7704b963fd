/** Records the outcomes of one agent's background tasks, for its metrics and its health problems. */
import { isDiskFull } from '../errors/disk-full.ts';

interface Task {
  failures(): number;
}

export interface TaskReport {
  readonly name: string;
  /** The wall clock at the end of the last successful run, or null if there was none. */
  readonly success_s: number | null;
  /** The number of failed runs since then. */
  readonly failures: number;
  /** The last error, if the task has failed for long enough to be a health problem. */
  readonly problem: string | null;
}

export interface Tasks {
  ran(task: Task, name: string, error: Error | null, raises_problem: boolean): void;
  stopped(task: Task): void;
  /**
   * Returns one report for each name of the tasks that have run. If several tasks share a name, it describes
   * the worst.
   */
  reports(): readonly TaskReport[];
}

interface Outcome extends Omit<TaskReport, 'failures'> {
  readonly first_failure_ms: number;
}

/**
 * A task is reported as a health problem only after both this many failures and `least_failing_ms`, so that
 * neither a leader election nor one failure of a rare task raises one.
 */
const least_failures = 3;
const least_failing_ms = 300_000;

export function createTaskRegistry(env: { now_ms(): number; wall_s(): number }): Tasks {
  const outcomes = new Map<Task, Outcome>();
  return {
    ran(task, name, error, raises_problem) {
      const [last, now_ms] = [outcomes.get(task), env.now_ms()];
      const first_failure_ms = last && task.failures() > 1 ? last.first_failure_ms : now_ms;
      const is_lasting = task.failures() >= least_failures && now_ms - first_failure_ms >= least_failing_ms;
      // A full disk is already reported as a health problem of its own.
      const problem = error && is_lasting && raises_problem && !isDiskFull(error) ? error.message : null;
      const success_s = error ? (last?.success_s ?? null) : env.wall_s();
      outcomes.set(task, { name, success_s, problem, first_failure_ms });
    },
    stopped: (task) => void outcomes.delete(task),
    reports() {
      const all = [...outcomes].map(([task, { name, success_s, problem }]): TaskReport => {
        const failures = task.failures();
        return { name, success_s, failures, problem: failures > 0 ? problem : null };
      });
      all.sort((a, b) => Number(a.problem !== null) - Number(b.problem !== null) || a.failures - b.failures);
      return [...new Map(all.map((report) => [report.name, report])).values()];
    },
  };
}

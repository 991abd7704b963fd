/** Turns the cluster's plan for protecting an instance into an action. */
import type { Action, Op } from '../actions/action.ts';

/** The parts of the agent's `ProtectPlan` that the page uses. Its file imports the whole agent. */
export interface ProtectPlan {
  readonly steps: readonly {
    readonly text: string;
    readonly restarts: boolean;
    readonly jobs: Action['jobs'];
  }[];
  readonly guests: readonly {
    readonly name: string;
    readonly result: string;
    readonly reason: string;
    readonly restart_helps: boolean;
  }[];
  readonly space: readonly { readonly text: string }[];
}

/**
 * Makes the jobs of each step depend on the success of the step before it. All of them are submitted at once,
 * so the plan is completed even if the page is closed.
 */
function chained(steps: ProtectPlan['steps']): readonly (readonly Op[])[] {
  return steps.flatMap(({ jobs }, at) =>
    jobs.map((ops, position) => {
      const earlier = steps[at - 1]?.jobs ?? [];
      const depends = earlier.map((_, back) => [-1 - position - back, ['success']]);
      const [first, ...others] = ops;
      if (first === undefined || depends.length === 0) return ops;
      return [
        { ...first, depends: [...((first['depends'] as unknown[] | undefined) ?? []), ...depends] },
        ...others,
      ];
    }),
  );
}

export const protectAction = (name: string, allow_restart: boolean, steps: ProtectPlan['steps']): Action => ({
  title: `Protect ${name}`,
  verb: 'Protect',
  text: 'A protected guest restarts on another node if its node fails.',
  commands: [['ha', 'protect', ...(allow_restart ? ['--allow-restart'] : []), name]],
  jobs: chained(steps),
  checks: [],
  is_sequence: true,
});

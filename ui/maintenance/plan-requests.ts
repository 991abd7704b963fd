/** Describes each kind of maintenance plan: the API route that computes it, and the command that runs it. */
import type { Plan } from '../../src/node/services/api/plan-types.ts';

export interface PlanRequest {
  readonly url: string;
  readonly verb: string;
  /** The title that is shown if the plan has no steps. */
  readonly no_steps: string;
  /**
   * Whether the job makes the shown moves and no others, so that the plan need not be checked before it
   * starts.
   */
  readonly exact?: true;
  /** Parameters of the opcode that do not affect the plan. */
  readonly parameters: Readonly<Record<string, unknown>>;
  command(plan: Pick<Plan, 'op'>): readonly string[];
}

function planUrl(kind: string, parameters: Readonly<Record<string, string | boolean>>): string {
  const given = Object.entries(parameters).flatMap(([name, value]) =>
    value ? [[name, value === true ? '1' : value]] : [],
  );
  return `/skein/v1/plans/${kind}?${new URLSearchParams(given)}`;
}

const option = (name: string, value: string | boolean): string[] =>
  value === true ? [name] : value ? [name, value] : [];

export const drainRequest = (node: string, allow_restart: boolean, local_disks = ''): PlanRequest => ({
  url: planUrl('drain', { node, allow_restart, local_disks }),
  verb: `Drain ${node}`,
  no_steps: 'There is nothing to move',
  parameters: {},
  command: () => [
    'node',
    'drain',
    ...option('--allow-restart', allow_restart),
    ...option('--local-disks', local_disks),
    node,
  ],
});

export const balanceRequest = (group: string, allow_restart: boolean): PlanRequest => ({
  url: planUrl('balance', { group, allow_restart }),
  verb: 'Rebalance',
  exact: true,
  no_steps: 'No move would improve the balance',
  parameters: {},
  command: ({ op }) => [
    'cluster',
    'balance',
    '--run',
    '--max-moves',
    `${op['max_moves']}`,
    ...option('--node-group', group),
    ...option('--allow-restart', allow_restart),
  ],
});

export interface RebootOptions {
  readonly nodes: readonly string[];
  readonly group: string;
  readonly parallel: string;
  readonly offline: boolean;
  /** How the hosts are rebooted, as the value of the CLI's `--reboot-by`. */
  readonly reboot_by: string;
}

const reboot_methods: Readonly<Record<string, string>> = { script: 'program', oob: 'oob', manual: 'hand' };

export const rebootRequest = ({
  nodes,
  group,
  parallel,
  offline,
  reboot_by,
}: RebootOptions): PlanRequest => ({
  url: planUrl('maintenance', { nodes: nodes.join(), group, parallel, offline }),
  verb: 'Start the rolling reboot',
  no_steps: 'There is no node to reboot',
  parameters: { reboot_by: reboot_methods[reboot_by] },
  command: () => [
    'maintenance',
    'run',
    '--reboot-by',
    reboot_by,
    ...option('--node-group', group),
    ...option('--parallel', parallel),
    ...option('--offline', offline),
    ...nodes,
  ],
});

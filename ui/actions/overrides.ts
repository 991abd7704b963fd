/** The options with which an administrator can overrule a refusal, as on the command line. Pure. */
import type { ErrorInfo } from '../../src/errors/error-info.ts';
import type { Action } from './action.ts';

export interface Override {
  readonly label: string;
  readonly hint: string;
  /** The option of the command, and its value if it has one. */
  readonly words: readonly [option: string, value?: string];
  readonly params: Readonly<Record<string, unknown>>;
  /** True if the job finds the obstacle only after it has begun, so that a dry run cannot. */
  readonly is_for_failures?: true;
}

const force = (label: string, hint: string): Override => ({
  label,
  hint,
  words: ['--force'],
  params: { force: true },
});

const no_conflicts_check: Override = {
  label: 'Use the addresses anyway (--no-conflicts-check)',
  hint: 'Two machines with the same address disturb each other.',
  words: ['--no-conflicts-check'],
  params: { conflicts_check: false },
};

const by_opcode: Readonly<Record<string, readonly Override[]>> = {
  OP_GROUP_ASSIGN_NODES: [force('Move them anyway (--force)', 'The replicas end up in different groups.')],
  OP_INSTANCE_CREATE: [no_conflicts_check],
  OP_INSTANCE_FAILOVER: [
    {
      label: 'Accept the replica as it is (--ignore-consistency)',
      hint: 'The writes that it lacks are lost.',
      words: ['--ignore-consistency'],
      params: { ignore_consistency: true },
    },
  ],
  OP_INSTANCE_REMOVE: [
    {
      label: 'Remove it even if its disks cannot be deleted (--ignore-failures)',
      hint: 'Its volumes may stay on their nodes.',
      words: ['--ignore-failures'],
      params: { ignore_failures: true },
      is_for_failures: true,
    },
  ],
  OP_INSTANCE_REPLACE_DISKS: [
    {
      label: 'Delete the old replica at once (--early-release)',
      hint: 'Until the new replica is in sync, the primary node has the only copy of the data.',
      words: ['--early-release'],
      params: { early_release: true },
      is_for_failures: true,
    },
  ],
  OP_INSTANCE_SET_PARAMS: [
    force('Save it anyway (--force)', 'The instance may not start with these settings.'),
    no_conflicts_check,
  ],
  OP_NETWORK_CONNECT: [no_conflicts_check],
  OP_NODE_SET_PARAMS: [force('Do it anyway (--force)', 'You accept what the refusal describes.')],
};

const giveUp = (kinds: readonly string[]): Override => ({
  label: `Give up the node's ${kinds.join(', ').replaceAll('-', ' ')}`,
  hint: 'This data is lost for good.',
  words: ['--give-up', kinds.join(',')],
  params: { give_up: kinds },
  is_for_failures: true,
});

/** Returns the options that the action's opcode has. Only the cluster knows which of them would help. */
export function overridesOf({ jobs }: Action, info: ErrorInfo): readonly Override[] {
  const [id = '', ...others] = new Set(jobs.flat().map(({ OP_ID }) => OP_ID));
  if (others.length > 0) return [];
  if (info.reason === 'node-has-only-copies')
    return info.fields.kinds?.length ? [giveUp(info.fields.kinds)] : [];
  return by_opcode[id] ?? [];
}

export const withOverride = (
  action: Action,
  { words, params }: Pick<Override, 'words' | 'params'>,
): Action => ({
  ...action,
  commands: action.commands.map((each) => each.toSpliced(2, 0, ...words.flatMap((word) => word ?? []))),
  jobs: action.jobs.map((ops) => ops.map((op) => ({ ...op, ...params }))),
});

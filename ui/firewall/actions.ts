/** Builds the actions for security groups. */
import { type Action, positional } from '../actions/action.ts';

export interface GroupSettings {
  readonly name: string;
  readonly description: string;
  readonly allow: readonly string[];
  readonly drop: readonly string[];
}

/** Reads one rule from each line. The cluster checks them. */
export const readRules = (text: string): readonly string[] =>
  text.split('\n').flatMap((line) => line.trim() || []);

/** Each list has the name of its parameter in the opcode. */
function ruleParts(lists: Readonly<Record<string, readonly string[]>>): {
  options: string[];
  params: object;
} {
  const given = Object.entries(lists).filter(([, rules]) => rules.length > 0);
  const optionOf = (param: string): string => `--${param.replace('add_', '').replace('_', '-')}`;
  return {
    options: given.flatMap(([param, rules]) => rules.flatMap((rule) => [optionOf(param), rule])),
    params: Object.fromEntries(given),
  };
}

export function addSecurityGroup({ name, description, allow, drop }: GroupSettings, project = ''): Action {
  const { options, params } = ruleParts({ allow, drop });
  if (project) options.push('--project', project);
  if (description) options.push('--description', description);
  return {
    title: 'Add a security group',
    verb: 'Add',
    text: 'The group takes effect when you give it to a network interface or a network.',
    commands: [['firewall', 'add', ...options, ...positional(name)]],
    jobs: [
      [
        {
          OP_ID: 'OP_FIREWALL_ADD',
          firewall_name: name,
          ...params,
          ...(description && { description }),
          ...(project && { project }),
        },
      ],
    ],
  };
}

const without = (rules: readonly string[], others: readonly string[]): readonly string[] =>
  rules.filter((rule) => !others.includes(rule));

/**
 * Returns an action that sends only the differences, which keeps what somebody else has changed meanwhile. If
 * nothing differs, it has no job.
 */
export function editSecurityGroup(
  before: GroupSettings,
  { description, allow, drop }: GroupSettings,
): Action {
  const { options, params } = ruleParts({
    add_allow: without(allow, before.allow),
    add_drop: without(drop, before.drop),
    remove_allow: without(before.allow, allow),
    remove_drop: without(before.drop, drop),
  });
  const described = description !== before.description && { description };
  if (described) options.push('--description', description);
  const op = { OP_ID: 'OP_FIREWALL_SET_PARAMS', firewall_name: before.name, ...params, ...described };
  return {
    title: `Edit ${before.name}`,
    verb: 'Save',
    text: 'The change also applies to running instances.',
    commands: [['firewall', 'modify', ...options, before.name]],
    jobs: options.length > 0 ? [[op]] : [],
  };
}

export const removeSecurityGroup = (firewall_name: string): Action => ({
  title: `Remove ${firewall_name}`,
  verb: 'Remove',
  loses: [`The security group ${firewall_name}, with its rules`],
  commands: [['firewall', 'remove', firewall_name]],
  jobs: [[{ OP_ID: 'OP_FIREWALL_REMOVE', firewall_name }]],
});

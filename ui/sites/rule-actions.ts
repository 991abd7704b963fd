/** Builds the actions for replication rules. */
import { type Action, changesOf, positional } from '../actions/action.ts';

export interface RuleSettings {
  /** Without tags, the rule covers all instances. */
  readonly tags: readonly string[];
  readonly every_s: number;
  readonly keep: number;
}

function settingsOf({ tags, every_s, keep }: Partial<RuleSettings>): {
  options: readonly string[];
  params: object;
} {
  return {
    options: [
      ...(tags ? (tags.length > 0 ? ['--tags', tags.join()] : ['--all']) : []),
      ...(every_s ? ['--every', `${every_s}s`] : []),
      ...(keep ? ['--keep', String(keep)] : []),
    ],
    params: {
      ...(tags && (tags.length > 0 ? { tags } : { all: true })),
      ...(every_s && { every_s }),
      ...(keep && { keep }),
    },
  };
}

export function addRule(rule_name: string, site_name: string, settings: RuleSettings): Action {
  const { options, params } = settingsOf(settings);
  return {
    title: `Replicate to ${site_name}`,
    verb: 'Add',
    text: `Site ${site_name} keeps a stopped standby of each instance that the rule covers.`,
    commands: [['replication', 'add', '--to', site_name, ...options, ...positional(rule_name)]],
    jobs: [[{ OP_ID: 'OP_REPLICATION_ADD', rule_name, site_name, ...params }]],
  };
}

/** Returns the action that edits a rule. It sends only what differs, and has no job if nothing does. */
export function editRule(rule_name: string, before: RuleSettings, wanted: RuleSettings): Action {
  const { options, params } = settingsOf(changesOf(before, wanted));
  return {
    title: `Edit the rule ${rule_name}`,
    verb: 'Save',
    ...(wanted.keep < before.keep && { text: 'The other site will delete the oldest recovery points.' }),
    commands: [['replication', 'modify', ...options, rule_name]],
    jobs: options.length > 0 ? [[{ OP_ID: 'OP_REPLICATION_SET_PARAMS', rule_name, ...params }]] : [],
  };
}

export const pauseRule = (rule_name: string, paused: boolean): Action => ({
  title: `${paused ? 'Pause' : 'Resume'} the rule ${rule_name}`,
  verb: paused ? 'Pause' : 'Resume',
  commands: [['replication', paused ? 'pause' : 'resume', rule_name]],
  jobs: [[{ OP_ID: 'OP_REPLICATION_SET_PARAMS', rule_name, paused }]],
});

export const removeRule = (rule_name: string): Action => ({
  title: `Remove the rule ${rule_name}`,
  verb: 'Remove',
  text: 'The standbys and their recovery points are kept, but this rule no longer updates them.',
  commands: [['replication', 'remove', rule_name]],
  jobs: [[{ OP_ID: 'OP_REPLICATION_REMOVE', rule_name }]],
});

/** Builds the actions for backups of the cluster's configuration. */
import type { Action } from '../actions/action.ts';

export const saveConfig = (target: string): Action => ({
  title: `Save the configuration to ${target}`,
  verb: 'Save',
  text: "The backup contains the cluster's secrets. It is encrypted with the key of the target.",
  commands: [['backup', 'config', 'create', target]],
  jobs: [[{ OP_ID: 'OP_BACKUP_CONFIG', target }]],
});

export const scheduleConfig = (target: string, enabled: boolean): Action => ({
  title: `${enabled ? 'Save' : 'Stop saving'} the configuration by schedule`,
  verb: enabled ? 'Turn on' : 'Turn off',
  text: enabled
    ? `Each run of a schedule for ${target} also saves the configuration, including its secrets.`
    : 'The existing backups are kept.',
  commands: [['backup', 'config', enabled ? 'enable' : 'disable', target]],
  jobs: [],
  call: { method: 'config-backup.set', params: { target, enabled } },
});

export const restoreConfig = (target: string, id: string): Action => ({
  title: 'Restore the configuration',
  verb: 'Restore',
  text: 'The saved networks, users, projects and other objects are added to this cluster. Instances are restored separately.',
  commands: [['backup', 'config', 'restore', target, id]],
  jobs: [],
  call: { method: 'config-backup.restore', params: { target, id, dry_run: false } },
});

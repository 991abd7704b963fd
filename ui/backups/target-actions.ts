/** Builds the actions for backup targets. A secret key never appears in a displayed command. */
import { type Action, positional } from '../actions/action.ts';

export interface Target {
  readonly name: string;
  readonly kind: string;
  readonly location: string;
  readonly node: string | null;
  readonly region: string | null;
  readonly access_key: string | null;
  readonly encrypted?: boolean;
  readonly compress?: boolean;
  readonly timeout: number;
  readonly warning: string | null;
}

export type S3Access = Readonly<Record<'region' | 'access_key' | 's3_key_secret', string>>;
export type NewTarget = S3Access & Readonly<Record<'name' | 'kind' | 'location' | 'node', string>>;

const keyOptions = (access_key: string): string[] => ['--access-key', access_key, '--secret-key-file', '-'];

function placeOf({ kind, node, region, access_key, s3_key_secret }: NewTarget): [string[], object] {
  if (kind === 'shared') return [['--shared'], {}];
  if (kind === 'local') return [['--node', node], { node_name: node }];
  return [[...keyOptions(access_key), '--region', region], { region, access_key, s3_key_secret }];
}

/** Changes to a target's encryption and compression. Undefined fields stay as they are. */
export interface TargetEncoding {
  readonly encryption_key_secret?: string;
  readonly key_saved?: boolean;
  readonly compress?: boolean;
}

const encodingOptions = ({ encryption_key_secret, compress }: TargetEncoding): string[] => [
  ...(encryption_key_secret === undefined ? [] : ['--encryption-key-file', 'backup.key', '--key-saved']),
  ...(compress === undefined ? [] : [compress ? '--compress' : '--no-compress']),
];

export function addTarget(form: NewTarget, encoding: TargetEncoding = {}): Action {
  const [options, params] = placeOf(form);
  const location = form.location.replace(/(?<=[^/])\/+$/, '');
  return {
    title: 'Add a backup target',
    verb: 'Add',
    text: 'Backups that are already there can be restored, also those of another cluster.',
    commands: [
      [
        'backup',
        'target',
        'add',
        ...options,
        ...encodingOptions(encoding),
        ...positional(form.name, location),
      ],
    ],
    jobs: [
      [
        {
          OP_ID: 'OP_BACKUP_TARGET_ADD',
          target: form.name,
          kind: form.kind,
          location,
          ...params,
          ...encoding,
        },
      ],
    ],
  };
}

/** An empty secret key keeps the stored one. */
export function modifyTarget(
  old: Target,
  timeout: number,
  { region, access_key, s3_key_secret }: S3Access,
  encoding: TargetEncoding = {},
): Action {
  const moved = old.region !== null && region !== old.region;
  const options = [...(s3_key_secret ? keyOptions(access_key) : []), ...(moved ? ['--region', region] : [])];
  const params = { ...(s3_key_secret && { access_key, s3_key_secret }), ...(moved && { region }) };
  return {
    title: `Edit the target ${old.name}`,
    verb: 'Save',
    commands: [
      [
        'backup',
        'target',
        'modify',
        ...options,
        ...encodingOptions(encoding),
        '--timeout',
        `${timeout}s`,
        old.name,
      ],
    ],
    jobs: [[{ OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS', target: old.name, timeout, ...params, ...encoding }]],
  };
}

export const removeTarget = ({ name, location, encrypted }: Target): Action => ({
  title: `Remove the target ${name}`,
  verb: 'Remove',
  text: `The backups stay in ${location}. To restore them, add the target again.${encrypted ? ' The cluster forgets the encryption key, so you will need your own copy of it.' : ''}`,
  ...(encrypted && { confirm: name }),
  commands: [['backup', 'target', 'remove', name]],
  jobs: [[{ OP_ID: 'OP_BACKUP_TARGET_REMOVE', target: name }]],
});

export const takeOverTarget = (name: string): Action => ({
  title: `Take over the target ${name}`,
  verb: 'Take over',
  text: 'The other cluster can then no longer back up to it, and the schedules of this cluster may delete old backups there.',
  confirm: name,
  commands: [['backup', 'target', 'take-over', name]],
  jobs: [[{ OP_ID: 'OP_BACKUP_TARGET_TAKE_OVER', target: name }]],
});

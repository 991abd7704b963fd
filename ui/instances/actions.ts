/** Builds the actions that start, stop, move, tag and remove instances. */
import { templateOf } from '../../src/config/disk-templates.ts';
import { type Action, type Op, positional } from '../actions/action.ts';
import { mib, plural } from '../format.ts';
import { diskTotalMib, type InstanceRow } from './instance.ts';

type Names = readonly string[];

const subject = (names: Names) => (names.length === 1 ? names[0]! : plural(names.length, 'instance'));
const jobEach = (names: Names, op: Op) => names.map((instance_name) => [{ ...op, instance_name }]);

const power = {
  start: { verb: 'Start', words: ['start'], op: { OP_ID: 'OP_INSTANCE_STARTUP' }, text: '' },
  shutdown: {
    verb: 'Shut down',
    words: ['stop'],
    op: { OP_ID: 'OP_INSTANCE_SHUTDOWN' },
    text: 'The guest is asked to shut down. If it is still running after two minutes, it is powered off.',
  },
  reboot: {
    verb: 'Reboot',
    words: ['reboot'],
    op: { OP_ID: 'OP_INSTANCE_REBOOT', reboot_type: 'hard' },
    text: 'The guest is shut down and started again. Pending changes to its hardware take effect.',
  },
  off: {
    verb: 'Power off',
    words: ['stop', '--timeout', '0'],
    op: { OP_ID: 'OP_INSTANCE_SHUTDOWN', timeout: 0 },
    text: 'The guest is stopped at once, as if its power were cut. If a job is already shutting it down, this waits for that job.',
  },
} as const;

export function powerAction(kind: keyof typeof power, names: Names): Action {
  const { verb, words, op, text } = power[kind];
  return {
    title: `${verb} ${subject(names)}`,
    verb,
    text,
    ...(kind === 'off' && { loses: ['All data that the guest has not yet written to its disks'] }),
    commands: [['instance', ...words, ...names]],
    jobs: jobEach(names, op),
  };
}

const moves = {
  migrate: {
    verb: 'Migrate',
    OP_ID: 'OP_INSTANCE_MIGRATE',
    text: 'The guest keeps running while it moves to the other node.',
  },
  failover: {
    verb: 'Fail over',
    OP_ID: 'OP_INSTANCE_FAILOVER',
    text: 'The instance is assigned to the other node. A running guest is shut down and starts again there.',
  },
  move: {
    verb: 'Move',
    OP_ID: 'OP_INSTANCE_MOVE',
    text: 'The disks are copied to the other node. A running guest is shut down for the copy and starts again there.',
  },
} as const;

export type MoveKind = keyof typeof moves;

/**
 * @param target_node is empty if the cluster should choose
 * @param allow_new_replica is sent only if it is true, because a leader of release 0.3.0 rejects it
 */
export function moveAction(
  kind: MoveKind,
  names: Names,
  target_node: string,
  allow_new_replica = false,
): Action {
  const { verb, OP_ID, text } = moves[kind];
  return {
    title: `${verb} ${subject(names)}`,
    verb,
    text,
    commands: names.map((name) => ['instance', kind, ...(target_node ? ['-n', target_node] : []), name]),
    jobs: jobEach(names, {
      OP_ID,
      ...(target_node && { target_node }),
      ...(allow_new_replica && { allow_new_replica }),
    }),
  };
}

const max_losses = 8;

function lossOf(instance: InstanceRow): string {
  const { name, disk_template, 'disk.sizes': sizes } = instance;
  if (sizes.length === 0) return `${name} and its configuration`;
  if (templateOf(disk_template).adoption === 'only') return `${name} (its block devices keep their data)`;
  return `${name}, with ${plural(sizes.length, 'disk')} (${mib(diskTotalMib(instance))}) and all its snapshots`;
}

export function removeAction(instances: readonly InstanceRow[]): Action {
  const names = instances.map(({ name }) => name);
  const more = instances.length - max_losses;
  return {
    title: `Remove ${subject(names)}`,
    verb: 'Remove',
    text: 'A running guest is shut down first. Backups are kept.',
    loses: [
      ...instances.slice(0, max_losses).map(lossOf),
      ...(more > 0 ? [`${plural(more, 'more instance')}`] : []),
    ],
    confirm: subject(names),
    commands: names.map((name) => ['instance', 'remove', name]),
    jobs: jobEach(names, { OP_ID: 'OP_INSTANCE_REMOVE' }),
  };
}

export function tagAction(names: Names, added: Names, removed: Names): Action {
  const changes = [
    { command: 'remove', OP_ID: 'OP_TAGS_DEL', tags: removed },
    { command: 'add', OP_ID: 'OP_TAGS_SET', tags: added },
  ].filter(({ tags }) => tags.length > 0);
  return {
    title: `Tag ${subject(names)}`,
    verb: 'Save',
    commands: names.flatMap((name) =>
      changes.map(({ command, tags }) => ['tag', command, 'instance', ...positional(name, ...tags)]),
    ),
    jobs: names.map((name) => changes.map(({ OP_ID, tags }) => ({ OP_ID, kind: 'instance', name, tags }))),
  };
}

export const cloneAction = (
  instance_name: string,
  new_name: string,
  snapshot_name: string,
  start: boolean,
): Action => ({
  title: `Clone ${instance_name}`,
  verb: 'Clone',
  text: `The clone gets a full copy of the disks${snapshot_name && ` as they were in the snapshot ${snapshot_name}`}, and new MAC addresses.`,
  commands: [
    [
      'instance',
      'clone',
      ...(snapshot_name ? ['--snapshot', snapshot_name] : []),
      ...(start ? [] : ['--no-start']),
      ...positional(instance_name, new_name),
    ],
  ],
  jobs: [
    [
      {
        OP_ID: 'OP_INSTANCE_CLONE',
        instance_name,
        new_name,
        start,
        freeze: true,
        wait_for_sync: true,
        ...(snapshot_name && { snapshot_name }),
      },
    ],
  ],
});

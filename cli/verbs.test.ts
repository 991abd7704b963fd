/** Every kind of object has the same verbs. A kind of object is any group of commands that has `list`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from 'commander';
import { allPrograms } from './command-line.ts';
import { processTerminal } from './runtime/terminal.ts';

const synonyms = [['add', 'create'], ['remove', 'delete'], ['info', 'show'], ['modify']];

/** The verbs that do not apply to a kind, and the reason. */
const exceptions: Readonly<Record<string, readonly [verbs: string, reason: string]>> = {
  alert: [
    'add remove info modify',
    'The health check raises and clears alerts, and `list` shows them in full.',
  ],
  backup: ['modify', 'A backup never changes.'],
  'backup config': [
    'remove info modify',
    'They are pruned automatically, and `restore --dry-run` shows one.',
  ],
  device: ['add remove info modify', 'Devices are found on the hosts, and `list` shows them in full.'],
  disk: ['add modify', '`instance modify --disk` makes and changes disks.'],
  image: ['modify', 'An image never changes.'],
  job: ['add remove modify', 'Other commands submit jobs, which are then canceled or archived.'],
  os: ['add remove', 'OS definitions are installed on the hosts.'],
  remote: ['modify', 'Another address or CA must be confirmed again, by `remote add`.'],
  snapshot: ['modify', 'A snapshot never changes.'],
  storage: ['add remove modify', 'Providers are installed on the hosts.'],
  tag: ['info modify', 'A tag is only a name.'],
  token: ['modify', 'A token keeps the rights that it was made with.'],
};

function verbsByGroup(parent: Command, path: readonly string[]): readonly (readonly [string, string[]])[] {
  return parent.commands.flatMap((command) => {
    const words = [...path, command.name()];
    const verbs = command.commands.flatMap((each) => [each.name(), ...each.aliases()]);
    return [[words.join(' '), verbs] as const, ...verbsByGroup(command, words)];
  });
}

const groups = verbsByGroup((await allPrograms(processTerminal()))[0]!, []);

test('wherever a verb works, its synonym works too', () => {
  const lacking = groups.flatMap(([group, verbs]) =>
    synonyms
      .filter((words) => words.some((word) => verbs.includes(word)))
      .flatMap((words) => words.filter((word) => !verbs.includes(word)).map((word) => `${group} ${word}`)),
  );
  assert.deepEqual(lacking, []);
});

test('every kind of object has every verb, or a reason not to', () => {
  const lacking = groups
    .filter(([, verbs]) => verbs.includes('list'))
    .flatMap(([group, verbs]) =>
      synonyms.flatMap(([verb]) => (verbs.includes(verb!) ? [] : `${group} ${verb}`)),
    );
  const excused = Object.entries(exceptions).flatMap(([group, [verbs]]) =>
    verbs.split(' ').map((verb) => `${group} ${verb}`),
  );
  assert.deepEqual(lacking.sort(), excused.sort());
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from 'commander';
import { createProgram, groups, registerGroups } from '../command-line.ts';
import { ganeti_nouns } from '../ganeti/nouns.ts';
import { ganetiProgram } from '../ganeti/program.ts';
import type { Wrap } from './register.ts';
import { processTerminal } from './terminal.ts';

const wrap: Wrap = () => async () => undefined;
const empty = () => createProgram(processTerminal());

async function nounOf(name: string, asked: string | null): Promise<Command> {
  if (name.startsWith('gnt-')) return ganetiProgram(name, { program: empty(), groups, wrap, asked });
  const program = empty();
  await registerGroups(program, wrap, name, asked);
  return program.commands.find((command) => command.name() === name)!;
}

/** Returns the name, options and arguments of a command and of all its subcommands. */
const shapeOf = (command: Command): unknown => [
  command.name(),
  command.options.map(({ flags, mandatory, defaultValue }) => [flags, mandatory, defaultValue]),
  command.registeredArguments.map((argument) => argument.name()),
  command.commands.map(shapeOf),
];

test('a command that was asked for, by any of its names, has all of its options; the others have none', async () => {
  const names = [...groups.map(({ name }) => name), ...ganeti_nouns.map((noun) => `gnt-${noun}`)];
  for (const name of names) {
    const whole = await nounOf(name, null);
    for (const command of whole.commands) {
      for (const word of [command.name(), ...command.aliases()]) {
        const noun = await nounOf(name, word);
        const found = noun.commands.find((one) => one.name() === command.name())!;
        assert.deepEqual(shapeOf(found), shapeOf(command), `${name} ${word}`);
        assert.deepEqual(noun.options, whole.options);
        for (const other of noun.commands) if (other !== found) assert.deepEqual(other.options, []);
      }
    }
  }
});

test('`help` is told of all options', async () => {
  const add = (await nounOf('instance', 'help')).commands.find((command) => command.name() === 'add')!;
  assert.ok(add.options.length > 10);
});

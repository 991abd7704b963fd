/** The help of every command, checked against the real command tree. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from 'commander';
import { allPrograms, createProgram, registerGroups } from './command-line.ts';
import { examplesOf, shellWords } from './runtime/examples.ts';
import { processTerminal } from './runtime/terminal.ts';

const terminal = { ...processTerminal(), columns: 80 };

function visibleTree(command: Command): readonly Command[] {
  const shown = command.createHelp().visibleCommands(command);
  return [command, ...command.commands.filter((child) => shown.includes(child)).flatMap(visibleTree)];
}

const pathOf = (command: Command): string =>
  command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();

const programs = await allPrograms(terminal);
const commands = visibleTree(programs[0]!);

/**
 * Returns the name of the command that an example would run.
 * @throws CommanderError if the line is refused
 */
async function commandRunBy(line: string): Promise<string> {
  const words = shellWords(line);
  const end = words.findIndex((word) => ['|', '>', '<'].includes(word));
  const [name, ...argv] = words
    .slice(0, end < 0 ? undefined : end)
    .map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'));
  assert.equal(name, 'skein');
  // Commander keeps the values that it has parsed, so every line gets a new program.
  const program = createProgram(terminal);
  let reached = '';
  await registerGroups(
    program,
    () => async () => undefined,
    argv.find((word) => commands.some((each) => pathOf(each) === `skein ${word}`)) ?? null,
  );
  program.hook('preAction', (_program, command) => {
    reached = pathOf(command);
  });
  await program.parseAsync(argv, { from: 'user' });
  return reached;
}

test('every command has an example', () => {
  const lacking = commands.filter(
    (command) => command.commands.length === 0 && examplesOf(command).length === 0,
  );
  assert.deepEqual(lacking.map(pathOf), []);
});

test('every example is a valid use of its command', async () => {
  const problems: string[] = [];
  for (const command of commands) {
    for (const { line } of examplesOf(command)) {
      const reached = await commandRunBy(line).catch((error: Error) => error.message);
      if (!`${reached} `.startsWith(`${pathOf(command)} `)) problems.push(`${line}: ${reached}`);
    }
  }
  assert.deepEqual(problems, []);
});

test('all help fits 80 columns, and that of the gnt-* programs has no examples', () => {
  const problems = programs.flatMap(visibleTree).flatMap((command) => {
    let help = '';
    command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
    const path = pathOf(command);
    const wrong = (line: string) =>
      line.length > 80 || (path.startsWith('gnt-') && line.startsWith('Example'));
    return help
      .split('\n')
      .filter(wrong)
      .map((line) => `${path}: ${line}`);
  });
  assert.deepEqual(problems, []);
});

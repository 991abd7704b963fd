/** Every command that the manual, the help or a message shows is accepted by the real parsers. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { after, type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { examplesOf } from '../../cli/runtime/examples.ts';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { problemOf, withoutProse } from './check-example.ts';
import { wholeProgram } from './commands.ts';
import {
  blockCommands,
  commandsInLine,
  commandsInMessage,
  guides,
  inlineCommands,
  read,
  root,
  stringsOf,
  type Words,
} from './examples.ts';

const agent = await startFakeAgent();
after(agent.close);

type Found = readonly (readonly [source: string, words: Words])[];

const from = (sources: readonly string[], find: (source: string) => readonly Words[]): Found =>
  sources.flatMap((source) => find(source).map((words) => [source, words] as const));

async function assertAccepted(t: TestContext, found: Found, is_whole: boolean, least: number): Promise<void> {
  const distinct = new Map(found.map(([source, words]) => [words.join(' '), { source, words }]));
  const problems: string[] = [];
  for (const [line, { source, words }] of distinct) {
    const problem = await problemOf(words, is_whole, agent);
    if (problem !== null) problems.push(`${source}: ${line}: ${problem}`);
  }
  t.diagnostic(`${found.length} commands, of which ${distinct.size} differ`);
  assert.ok(found.length > least, `only ${found.length} commands were found`);
  assert.deepEqual(problems, []);
}

test('the commands in the code blocks of the guides and runbooks', (t) =>
  assertAccepted(t, from(guides, blockCommands), true, 400));

test('the commands in the sentences of the guides and runbooks', (t) =>
  assertAccepted(t, from(guides, inlineCommands), false, 200));

test('the examples of the help', async (t) => {
  const below = (command: Command): readonly Command[] => [command, ...command.commands.flatMap(below)];
  const lines = below(await wholeProgram()).flatMap(examplesOf);
  const found = from(['--help'], () => lines.flatMap(({ line }) => commandsInLine(line)));
  await assertAccepted(t, found, true, 200);
});

/** These strings look like commands, but are not. */
const no_commands = /^(skein (-|plan|sealed|site link) |gnt-\w+ (asks|needs|only)\b)| -m shrinks/;

test('the commands that errors, alerts and hints recommend', async (t) => {
  const files = globSync('{src,cli,ui,terraform}/**/*.{ts,tsx}', { cwd: root }).filter(
    (file) => !/\.test\.ts$|\/testing\//.test(file),
  );
  const found = from(files, (file) => stringsOf(read(file)).flatMap(commandsInMessage)).filter(
    ([, words]) => !no_commands.test(words.join(' ')),
  );
  const commands = [];
  for (const [file, words] of found) commands.push([file, await withoutProse(words)] as const);
  await assertAccepted(t, commands, false, 500);
});

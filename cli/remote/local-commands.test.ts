/**
 * Every command either has a case that compares its remote use with its local use, or says why it must run on
 * a host.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { paragraphs, same_everywhere } from '../../test/hosts/workstation/command-cases.ts';
import { all_commands } from '../../test/hosts/workstation/command-tree.ts';
import { examplesOf, shellWords } from '../runtime/examples.ts';
import { runCli } from '../testing/fake-agent.ts';
import { local_commands, whyLocal } from './local-commands.ts';

const commands = [...all_commands.keys()];
const listed = [...Object.keys(local_commands), ...Object.keys(same_everywhere)];
const begins = (line: string, words: string): boolean => `${line} `.startsWith(`${words} `);

test('every command has either a case in command-cases.ts or a reason', () => {
  const steps = paragraphs(commands).flat();
  const wrong = commands.filter(
    (words) => steps.some(({ line }) => begins(line, words)) === listed.some((group) => begins(words, group)),
  );
  assert.deepEqual(wrong, []);
  assert.deepEqual(
    listed.filter((group) => !commands.some((words) => begins(words, group))),
    [],
  );
});

test('with a remote, a local command gives its reason', async () => {
  for (const [words, command] of all_commands) {
    const reason = whyLocal(['skein', words]);
    if (reason === undefined) continue;
    const argv = shellWords(examplesOf(command)[0]!.line).slice(1);
    const { status, err } = await runCli(null, ['--remote', 'prod', ...argv]);
    assert.equal(
      err.split('\n')[0],
      `skein: skein ${words} must run on a host of the cluster, because ${reason}`,
    );
    assert.equal(status, 2);
  }
});

test('the guide lists the local commands', () => {
  const guide = readFileSync(new URL('../../docs/guide/workstation.md', import.meta.url), 'utf8');
  assert.deepEqual(
    Object.keys(local_commands).filter((words) => !guide.includes(`\`${words}\``)),
    [],
  );
});

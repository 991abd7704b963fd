/**
 * Fuzzes the command line with known commands and options in random order and with odd values. The seed is
 * fixed. Each command must end with a documented exit status, and must print a message unless it succeeds. An
 * error of an unknown kind is a bug and fails the test.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { randomFrom } from '../src/placement/model/random.ts';
import { allPrograms } from './command-line.ts';
import { commandTree } from './completion/command-tree.ts';
import { exit_status } from './runtime/exit-status.ts';
import { runCli, startFakeAgent } from './testing/fake-agent.ts';

const lines = 3_000;
const seed = 20_261_223;
const most_ms = 20_000;
/** These commands are left out, because they act on this machine directly and not through an agent. */
const not_for_agents = /^(lab|sim|htools|completion|start)\b/;

const values = [
  'web1',
  'db1',
  'n1',
  'n2',
  'default',
  '12',
  '0',
  '-1',
  '1',
  '4g',
  '1q',
  '0:size=1g',
  '0:add',
  '0:',
  ':',
  '=',
  ',',
  'memory=1g',
  'memory=',
  'a=b,c',
  '\\',
  'yes',
  'no',
  'hard',
  'name,status',
  '+tags',
  'status == "running"',
  '(',
  '(a+)+$',
  '*',
  '{a,b}',
  '',
  ' ',
  '%s',
  '__proto__',
  'constructor=1',
  'x'.repeat(3_000),
  'é',
  '\u001b[2J',
  '\0',
  '/nonexistent/x',
  '.',
  '1e999',
  '999999999999999999999',
  '10.0.0.0/24',
  '::/0',
  'kvm:acpi=no',
  '{}',
  '[1]',
];

test('any command line ends, in words', { timeout: 170_000 }, async (t) => {
  const random = randomFrom(seed);
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  // This agent refuses every request, so a command with valid arguments ends after its first request.
  const agent = await startFakeAgent();
  const cwd = mkdtempSync(join(tmpdir(), 'skein-noise-'));
  t.after(async () => {
    await agent.close();
    rmSync(cwd, { recursive: true });
  });
  const terminal = { out: () => undefined, err: () => undefined, columns: 80 };
  const tree = commandTree(await allPrograms(terminal as never)).filter(
    ({ path, subcommands }) => path !== '' && subcommands.length === 0 && !not_for_agents.test(path),
  );
  const statuses = new Map<number, number>();
  for (let line = 0; line < lines; line++) {
    const { path, options } = pick(tree);
    const words = Array.from({ length: Math.floor(random() * 6) }, () =>
      random() < 0.4 ? pick(options) : pick(values),
    );
    const argv = [...path.split(' '), ...words];
    const shown = JSON.stringify(argv).slice(0, 1_000);
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`${shown} has not ended`)), most_ms);
    });
    const { status, err } = await Promise.race([
      runCli(agent.socket, argv, { cwd, input_ends: true }),
      late,
    ]).catch((error: Error) => assert.fail(`${shown}: ${error.stack}`));
    clearTimeout(timer);
    statuses.set(status, (statuses.get(status) ?? 0) + 1);
    assert.ok(Object.values<number>(exit_status).includes(status), `${shown}: status ${status}`);
    assert.ok(status === 0 || err !== '', `${shown}: status ${status} without a word`);
  }
  t.diagnostic(`by status: ${JSON.stringify(Object.fromEntries(statuses))}`);
});

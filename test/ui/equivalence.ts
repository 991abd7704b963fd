/** Checks that the commands which the web interface shows do what its buttons do. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { type FakeAgent, runCli } from '../../cli/testing/fake-agent.ts';
import { type Action, commandLine, type Op } from '../../ui/actions/action.ts';

/** The arguments that `skein` gets when the displayed line is pasted into a real shell. */
export function argumentsInShell(args: readonly string[]): readonly string[] {
  const script = `skein() { printf '%s\\0' "$@"; }; ${commandLine(args)}`;
  return execFileSync('sh', ['-c', script], { encoding: 'utf8', timeout: 10_000 }).split('\0').slice(0, -1);
}

/**
 * Runs the action's commands with the real CLI, and compares the opcodes that it submits with those of the
 * action.
 */
export async function assertEquivalent(
  agent: FakeAgent,
  action: Action,
  normalize = (op: Op): unknown => op,
): Promise<void> {
  const submitted: Op[] = [];
  agent.handle('submit', ({ params }) => {
    const jobs = params['jobs'] as { ops: Op[] }[];
    submitted.push(...jobs.flatMap(({ ops }) => ops));
    return { jobs: jobs.map((_, at) => at + 1) };
  });
  for (const command of action.commands) {
    const words = argumentsInShell(command);
    const options_end = words.includes('--') ? words.indexOf('--') : words.length;
    const { status, err } = await runCli(agent.socket, words.toSpliced(options_end, 0, '--submit'), {
      tty: true,
      input: 'y\n',
    });
    assert.equal(status, 0, `${commandLine(command)}: ${err}`);
  }
  assert.deepEqual(submitted.map(normalize), action.jobs.flat().map(normalize));
}

/**
 * Provokes common errors and alerts under a real cluster's defaults, and runs the commands that they
 * recommend.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { labPowerOff } from '../../../cli/lab/faults.ts';
import { withoutProse } from '../../../scripts/docs/check-example.ts';
import { commandsInMessage } from '../../../scripts/docs/examples.ts';
import { type Lab, patience_ms, waitUntil } from '../support.ts';
import {
  addInstance,
  addNetwork,
  addTarget,
  prepare,
  readersLab,
  require_login,
  skip,
  standInForDebian,
  type,
} from './reader.ts';

const placeholders: Readonly<Record<string, string>> = {
  NAME: 'web1',
  NETWORK: 'lan',
  FILE: 'vault.key --key-saved',
};

/** Runs each command that a text names, and returns what went wrong. */
async function followAdvice(lab: Lab, text: string): Promise<readonly string[]> {
  const commands = await Promise.all(commandsInMessage(text).map(withoutProse));
  const lines = new Set(
    commands.map((words) =>
      words
        .slice(1)
        .map((word) => placeholders[word] ?? word)
        .join(' '),
    ),
  );
  const failures = lines.size === 0 ? [`no command is recommended: ${text}`] : [];
  for (const line of lines) {
    const { code, stdout, stderr } = await type(lab, line.split(' '));
    // These commands exit with status 1 if they find a problem in the cluster, which is no failure of the
    // advice.
    if (
      code !== 0 &&
      !(code === 1 && /^(cluster (verify|capacity)|instance why)/.test(line) && stdout !== '')
    )
      failures.push(`skein ${line}, recommended by "${text.trim()}": ${stderr}`);
  }
  return failures;
}

const nouns = [
  'instance',
  'node',
  'group',
  'network',
  'firewall',
  'project',
  'image',
  'disk',
  'os',
  'storage',
  'replication',
  'backup schedule',
];

/** For these mistakes, the recommended commands only have to run without an error. */
const mistakes: readonly string[] = [
  ...nouns.flatMap((noun) => [`${noun} info nothing`, `${noun} list -F nothing==1`]),
  ...['user', 'token', 'realm', 'site', 'alert target', 'backup target'].map(
    (noun) => `${noun} info nothing`,
  ),
  'backup info nothing',
  'backup schedule list -o nothing',
  ...['user', 'token', 'realm', 'alert target'].map((noun) => `${noun} remove nothing`),
  'job info 9999',
  'alert test',
  'raft transfer nothing',
  'instance start nothing',
  'instance migrate -f -n nothing web1',
  'instance add -s 1g -o nothing web2',
  'instance add -s 100m -o skein-debian+default web2',
  'instance add -s 1g -B memory=64m -o skein-debian+default web2',
  'instance add -s 1g --project small -o skein-debian+default web2',
  'instance add -s 1g --project small -B vcpus=2 -o skein-debian+default web2',
  'backup restore nothing',
  'snapshot rollback -f web1 nothing',
];

/** For these obstacles, the original command must succeed after the advice has been followed. */
const obstacles: readonly (readonly [before: readonly string[], command: string])[] = [
  [[], 'instance rename web1 www1'],
  [['instance start www1', 'snapshot create www1 before'], 'snapshot rollback -f www1 before'],
  [['instance start www1'], 'instance reinstall -f www1'],
  [[addInstance('later1', '--forthcoming -t file')], 'instance start later1'],
  [[], 'backup config create nas'],
];

standInForDebian();

describe('advice', { skip, concurrency: 2 }, () => {
  test('the commands that error messages recommend work', async (t) => {
    const lab = await readersLab(t);
    await prepare(
      lab,
      addInstance('web1', '-t sharedfile'),
      addTarget(lab, 'nas'),
      ...addNetwork('lan'),
      require_login,
      'project add small --quota vcpus=1',
    );
    const failures: string[] = [];
    async function provoke(command: string): Promise<void> {
      const { code, stderr } = await type(lab, command.split(' '));
      failures.push(...(code === 0 ? [`skein ${command} did not fail`] : await followAdvice(lab, stderr)));
    }
    for (const command of mistakes) await provoke(command);
    for (const [before, command] of obstacles) {
      await prepare(lab, ...before);
      await provoke(command);
      const { code, stderr } = await type(lab, command.split(' '));
      if (code !== 0) failures.push(`skein ${command} still fails: ${stderr}`);
    }
    assert.deepEqual(failures, []);
  });

  test('the commands that alerts recommend after the loss of a host work', async (t) => {
    const lab = await readersLab(t);
    await prepare(lab, addInstance('web1', '-t mirror -n n1:n3'), addInstance('files1', '-t file -n n3'));
    await labPowerOff(lab, 'n3');
    const expected = ['node-lost', 'redundancy-lost', 'replica-out-of-sync'];
    const problems = await waitUntil(
      async () => {
        const { problems: found } = await lab.node('n1').call('alert.list', {});
        return expected.every((kind) => found.some((problem) => problem.kind === kind)) && found;
      },
      `the problems ${expected.join(', ')}`,
      3 * patience_ms,
      1_000,
    );
    const advice = problems.flatMap(({ detail, next, command }) => [detail, next, command]);
    for (const command of ['cluster verify', 'instance why files1', 'instance why web1']) {
      const { stdout, stderr } = await type(lab, command.split(' '));
      advice.push(stdout, stderr);
    }
    assert.deepEqual(await followAdvice(lab, advice.join('\n')), []);
  });
});

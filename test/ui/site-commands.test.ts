/** Each action of the Sites page submits the same opcodes as the command that it shows. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { runCli, startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { restoreConfig, saveConfig, scheduleConfig } from '../../ui/backups/config-actions.ts';
import {
  promoteAction,
  rehearseAction,
  releaseAction,
  replicateAction,
  switchAction,
} from '../../ui/sites/actions.ts';
import { addSite, editSite, pauseSite, removeSite } from '../../ui/sites/pair-actions.ts';
import { addRule, editRule, pauseRule, removeRule } from '../../ui/sites/rule-actions.ts';
import { argumentsInShell, assertEquivalent } from './equivalence.ts';

const agent = await startFakeAgent();
after(() => agent.close());

test('Rehearse', () => assertEquivalent(agent, rehearseAction('prod', ['web', 'db'])));

for (const action of [
  switchAction('dr', ['web']),
  switchAction('dr', ['web', 'db'], true),
  promoteAction('prod', ['web', 'db'], '', false),
  promoteAction('prod', ['web'], '20260301T021500Z-4f9a1c', true),
  releaseAction('dr', ['web']),
]) {
  // Before the command asks for confirmation, it would submit a dry run.
  const commands = action.commands.map((words) => [...words, '--force']);
  test(action.title, () => assertEquivalent(agent, { ...action, commands }));
}

const rule = { tags: ['gold', 'db'], every_s: 300, keep: 6 };
for (const action of [
  addRule('gold', 'dr', rule),
  editRule('gold', rule, { ...rule, tags: [] }),
  pauseRule('gold', true),
  pauseRule('gold', false),
  removeRule('gold'),
  replicateAction('dr', ['web']),
  saveConfig('vault'),
])
  test(action.title, () => assertEquivalent(agent, action));

const site = {
  name: 'dr',
  addresses: [],
  target: 'a',
  disk_template: 'file',
  networks: { a: 'b' },
  bandwidth_mbit: 8,
};
for (const { title, commands, call } of [
  addSite({ name: 'dr', new_key: true, target: 'vault', advertise: ['192.0.2.1:1823'] }),
  editSite('dr', site, { ...site, disk_template: null, networks: { c: 'd' }, bandwidth_mbit: 0 }),
  pauseSite('dr', true),
  removeSite('dr'),
  scheduleConfig('vault', true),
  restoreConfig('vault', 'id'),
])
  test(title, async () => {
    agent.handle('site.list', () => [site]);
    await runCli(agent.socket, argumentsInShell(commands[0]!), { tty: true, input: 'y\n' });
    assert.deepEqual(
      agent.requests.findLast(({ method }) => method === call!.method),
      call,
    );
  });

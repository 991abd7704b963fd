/** Each action of the Sites page submits the same opcodes as the command that it shows. */
import { after, test } from 'node:test';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { promoteAction, rehearseAction, releaseAction, switchAction } from '../../ui/sites/actions.ts';
import { assertEquivalent } from './equivalence.ts';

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

/**
 * Tests each mistake in its own lab. Skein must name the mistake and raise an alert, and the repair must
 * resolve the alert. The mistake is then made again, and a host dies. The test never requests a health check,
 * so only the background checks can find the mistake.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Problem } from '../../../../src/node/services/health/health-types.ts';
import { waitUntil } from '../../../cluster/support.ts';
import { receiveAlerts } from './alerts.ts';
import { checkFailure, hasFreeGuest, isChecked, poll_ms, whatIf } from './failure.ts';
import type { Mistake, Step } from './mistake.ts';
import { createScene, dying, faulty, healthy, type Scene } from './scene.ts';

const limit_ms = 120_000;

const until = <T>(what: string, condition: () => T | Promise<T>) =>
  waitUntil(condition, what, limit_ms, poll_ms);

async function addGuests({ skein }: Scene, mistake: Mistake): Promise<void> {
  const { guest = '', mirrored } = mistake;
  const add = (number: string): string =>
    `instance add -s 8M -o noop -B memory=128M ${guest.replace('$GUEST', number)} ${guest.includes('--net') ? '' : '--no-nics'}`;
  const shared = `-t sharedfile -n ${dying}`;
  const rules = `--tags skein:node:must:${dying},skein:node:must:${faulty}`;
  await skein(`${add('1')} ${mirrored ? `-t mirror -n ${dying}:${faulty}` : `${shared} ${rules}`} bound`);
  if (hasFreeGuest(mistake)) await skein(`${add('2')} ${shared} free`);
}

async function play(t: TestContext, scene: Scene, mistake: Mistake): Promise<void> {
  const run = async (step?: Step) => (typeof step === 'string' ? scene.sh(step) : step?.(scene));
  const namesIt = ({ text }: Problem): boolean => text.includes(faulty) && mistake.cause.test(text);
  const named = async () => (await scene.lab.node(healthy).call('health', {})).problems.filter(namesIt);
  const untilProtected = () =>
    until('a prediction that all guests restart', async () => {
      const said = await whatIf(scene);
      return said.stay_down.length === 0 && said.restarted.every(({ warning }) => warning === null);
    });
  const alerts = await receiveAlerts(scene);
  const firing = () => [...alerts.values()].filter((alert) => alert.status === 'firing' && namesIt(alert));
  await run(mistake.prepare);
  await addGuests(scene, mistake);
  await untilProtected();
  assert.deepEqual(await named(), []);

  await run(mistake.make);
  const made_ms = performance.now();
  const alert = await until(
    `a problem and an alert with ${mistake.cause}`,
    async () => (await named()).length > 0 && firing()[0],
  );
  t.diagnostic(`after ${Math.round((performance.now() - made_ms) / 1000)} s: ${alert.text} ${alert.next}`);

  await run(mistake.repair);
  await until('the alert to be resolved', async () => firing().length + (await named()).length === 0);
  await untilProtected();

  await run(mistake.make);
  await until('the mistake to be named again', async () => (await named()).length > 0);
  const said = await until('a prediction with current start checks', async () => {
    const answer = await whatIf(scene);
    return isChecked(answer) && answer;
  });
  t.diagnostic(`predicted: ${JSON.stringify([...said.restarted, ...said.stay_down])}`);
  await checkFailure(scene, alerts, mistake, said);
}

export function testMistakes(mistakes: readonly Mistake[]): void {
  for (const mistake of mistakes)
    test(mistake.name, { skip: process.getuid?.() !== 0 && 'needs root' }, async (t) => {
      const scene = await createScene(t);
      try {
        await play(t, scene, mistake);
      } catch (error) {
        for (const line of ['alert list', 'job list', 'instance why bound'])
          t.diagnostic(await scene.skein(line).catch(String));
        throw error;
      }
    });
}

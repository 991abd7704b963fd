/**
 * Runs some rounds of the long suite (test/long). Real guests write records while faults are injected. An
 * external recorder notes what they acknowledge, and both replicas of their disks are compared with that. The
 * timing of the faults depends on SKEIN_TEST_SEED.
 */
import { after, before, describe, test } from 'node:test';
import { endWorld, makeWorld, type World, world_options } from '../long/record-world.ts';
import { runRounds } from '../long/rounds.ts';
import { suiteLab } from './support.ts';

const seed = Number(process.env.SKEIN_TEST_SEED ?? 1) >>> 0;

describe('guests that write records', { timeout: 600_000 }, () => {
  const started = suiteLab(world_options);
  let world: World | undefined;

  before(async () => {
    world = await makeWorld(started());
  });
  after(() => {
    if (world) endWorld(world);
  });

  const kinds = [
    'guest-killed',
    'agent-and-keeper-killed',
    'cut',
    'frozen',
    'switch-off-3s',
    'switch-off-20s',
    'home-full',
    'second-full',
    'apart-10s',
  ] as const;
  for (const [at, kind] of kinds.entries()) {
    test(`${kind}: nothing acknowledged is lost, nothing acknowledged twice, all is well again`, (t) =>
      runRounds(world!, { seed, first: at + 1, rounds: 1, only: [kind], say: (text) => t.diagnostic(text) }));
  }
});

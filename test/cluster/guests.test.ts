/**
 * Some rounds of the long suite (test/long): real guests that write records under faults, an outside recorder
 * that judges what they acknowledged, both copies of their disks compared with it. Moments are drawn from
 * SKEIN_TEST_SEED.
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

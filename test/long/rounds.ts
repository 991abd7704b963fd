/**
 * Runs rounds of random faults ({@link strikes}) on a lab with record guests. All random choices of a round
 * follow from the seed and the round's number.
 */

import { formatSeed, nthSeed } from '../../sim/kit/seed.ts';
import { randomFrom } from '../../src/placement/model/random.ts';
import {
  allWell,
  breachesOf,
  type GuestName,
  healAll,
  mirrored,
  placeOf,
  shared,
  type World,
} from './record-world.ts';
import { long_strikes, strikes } from './strikes.ts';

export interface RoundsOptions {
  readonly seed: number;
  readonly first: number;
  readonly rounds: number;
  /** If given, only the faults with these names are used. */
  readonly only?: readonly string[];
  readonly say: (text: string) => void;
  /** When it is aborted, the run ends after the current round. */
  readonly signal?: AbortSignal;
}

/** @throws Error if a round fails, with the command line that replays it */
export async function runRounds(world: World, options: RoundsOptions): Promise<void> {
  const { seed, first, rounds, say } = options;
  const kinds = Object.keys(strikes).filter(
    (kind) => options.only?.includes(kind) ?? !long_strikes.includes(kind),
  );
  await allWell(world);
  for (let number = first; number < first + rounds && options.signal?.aborted !== true; number += 1) {
    const random = randomFrom(nthSeed(seed, number));
    const kind = kinds[Math.floor(random() * kinds.length)]!;
    const guest: GuestName = random() < 0.5 ? mirrored : shared;
    const place = await placeOf(world.lab, guest);
    const begun_ms = Date.now();
    const details: string[] = [];
    const story = (): string =>
      `round ${number}: ${[kind, ...details].join(', ')}; ${guest} on ${place.home}, ${place.leader} leads`;
    try {
      const round = {
        world,
        lab: world.lab,
        guest,
        place,
        random,
        say: (text: string) => details.push(text),
      };
      try {
        await strikes[kind]!(round);
      } finally {
        await healAll(world.lab);
      }
      await allWell(world);
      for (const { judge } of Object.values(world.recorders)) judge.excused.clear();
      const breaches = await breachesOf(world);
      if (breaches.length > 0) throw new Error(breaches.join('\n'));
    } catch (error) {
      const lease = world.lab.record.lease;
      const only = options.only ? ` --only ${options.only.join(',')}` : '';
      const again = `node test/long/guests.ts --seed ${formatSeed(seed)} --first ${number} --rounds 1 --lease ${lease}${only}`;
      throw new Error(`${story()}\n${(error as Error).message}\nagain: ${again}`, { cause: error });
    }
    const said = [world.recorders[mirrored].judge, world.recorders[shared].judge] as const;
    const records = said.map(({ acknowledged }) => acknowledged).join(' and ');
    const late = said[1].late > 0 ? `, ${said[1].late} late on the shared disk` : '';
    say(`${story()}: well after ${((Date.now() - begun_ms) / 1000).toFixed(1)} s, ${records} records${late}`);
  }
}

/** The context that a fault (see strikes.ts) gets for one round of the long test. */
import type { Lab } from '../cluster/support.ts';
import type { GuestName, Place, World } from './record-world.ts';

export interface Round {
  readonly world: World;
  readonly lab: Lab;
  readonly guest: GuestName;
  readonly place: Place;
  readonly random: () => number;
  readonly say: (text: string) => void;
}

/** The random choices of one step. They depend only on the seed and the step's number. */
import { createHash } from 'node:crypto';
import { randomFrom } from '../../src/placement/model/random.ts';

/**
 * Is thrown if the model has nothing that an operation could act on. The walk then chooses another operation.
 */
export class NothingToPick extends Error {}

export class Dice {
  readonly fraction: () => number;

  constructor(seed: number, step: number) {
    this.fraction = randomFrom(createHash('sha256').update(`${seed} ${step}`).digest().readUInt32LE());
  }

  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  /**
   * Picks one of the choices, or throws if there is none. An operation must therefore make such choices
   * before its first job.
   */
  pick<T>(choices: readonly T[]): T {
    if (choices.length === 0) throw new NothingToPick();
    return choices[Math.floor(this.fraction() * choices.length)]!;
  }

  weighted<T extends { readonly weight: number }>(choices: readonly T[]): T {
    let left = this.fraction() * choices.reduce((sum, { weight }) => sum + weight, 0);
    for (const choice of choices) {
      left -= choice.weight;
      if (left < 0) return choice;
    }
    return choices.at(-1)!;
  }
}

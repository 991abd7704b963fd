/**
 * Defines the opcode parameter `skein_moves`. It lists the instance moves of a plan that a user has seen,
 * which a job then makes instead of choosing its own.
 */
import { listOf, name, nullable, type Param } from '../params.ts';

export type GivenMove = readonly [instance: string, from: string, to: string];

const names = listOf(name, 3);
const move: Param<GivenMove> = {
  required: true,
  schema: { type: 'array', minItems: 3, maxItems: 3, items: { type: 'string' } },
  expected: 'a list of the names of an instance, its node and the target node',
  read(value) {
    const found = names.read(value);
    return found?.length === 3 ? (found as unknown as GivenMove) : undefined;
  },
};

export const max_given_moves = 1_000;
export const given_moves = nullable(listOf(move, max_given_moves));

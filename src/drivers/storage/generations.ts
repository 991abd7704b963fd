/**
 * The generation of a mirrored replica, as it is stored with the data
 * (docs/internals/replica-generations.md).
 */

import type { Generation } from './types.ts';

export const generationText = ({ id, number }: Generation): string => `${id}+${number}`;

export function parseGeneration(text: string): Generation | null {
  const [, id, number] = /^([\w.-]+)\+(\d{1,15})$/.exec(text) ?? [];
  return id === undefined ? null : { id, number: Number(number) };
}

/**
 * Formats and parses the generation of a mirrored disk's replica. A generation is an ID and a rising number
 * that are stored with the replica's data, so that a node notices if the replica was replaced, for example by
 * an earlier copy (docs/internals/mirror.md, "Replica generations").
 */

import { DriverError } from '../types.ts';
import type { Generation } from './types.ts';

export const generationText = ({ id, number }: Generation): string => `${id}+${number}`;

export function parseGeneration(text: string): Generation | null {
  const [, id, number] = /^([\w.-]+)\+(\d{1,15})$/.exec(text) ?? [];
  return id === undefined ? null : { id, number: Number(number) };
}

/** Handles the error of a lookup. A replica is also missing if its whole directory or volume group is. */
export function nullIfAbsent(error: unknown): null {
  if (error instanceof DriverError && error.code === 'not-found') return null;
  throw error;
}

/**
 * The messages on the serial console of the test guest that `skein cluster burnin` runs. Each is a line of
 * eight hexadecimal 32-bit numbers: a tag, a kind, five values and a checksum. A request begins with `?`. An
 * answer begins with `!` and repeats the request's tag.
 */

/** source/main.c has these two lists in the same order. */
const commands = [
  'status',
  'set mark',
  'initialize',
  'check',
  'use growth',
  'set memory load',
  'check memory',
  'ping',
  'passed ID',
  'count USB',
] as const;
const answer_kinds = ['working', 'done', 'failed'] as const;

export type Command = (typeof commands)[number];
export type Values = readonly [number, number, number, number, number];

export interface Answer {
  readonly tag: number;
  readonly kind: (typeof answer_kinds)[number];
  readonly values: Values;
}

export const longest_line = 80;

function mix(a: number, b: number): number {
  const value = Math.imul(a ^ b, 0x9e3779b1) + 1;
  return (value ^ (value >>> 15)) >>> 0;
}

export const checksum = (words: readonly number[]): number => words.reduce(mix, 0);

export function encodeRequest(tag: number, command: Command, values: readonly number[]): Uint8Array {
  const words = [tag, commands.indexOf(command), ...Array.from({ length: 5 }, (_, at) => values[at] ?? 0)];
  return Buffer.from(`?${[...words, checksum(words)].map((word) => word.toString(16)).join(' ')}\n`);
}

/** Returns undefined for other output, and for a line that has lost characters. */
export function decodeAnswer(line: string): Answer | undefined {
  const text = /!((?:[0-9a-f]{1,8} ){7}[0-9a-f]{1,8})\r*$/.exec(line)?.[1];
  if (text === undefined) return undefined;
  const words = text.split(' ').map((word) => Number.parseInt(word, 16));
  const sum = words.pop();
  const [tag, kind_number, ...values] = words as [number, number, ...Values];
  const kind = answer_kinds[kind_number];
  return kind !== undefined && sum === checksum(words) ? { tag, kind, values } : undefined;
}

/** The messages are in the order of `enum fault` in source/guest.h. */
export function faultMessage([fault, low, high]: Values): string {
  const offset = high * 2 ** 32 + low;
  const messages = [
    'The guest found no virtio disk of at least 2 MiB.',
    `The guest got an I/O error when it read its disk at offset ${offset}.`,
    `The guest got an I/O error when it wrote to its disk at offset ${offset}.`,
    'The guest got an I/O error when it flushed its disk.',
    `The guest's disk is damaged: the sector at offset ${offset} does not hold what the guest wrote.`,
    `The guest's disk has shrunk: it ends at offset ${offset}, before the end of the guest's data.`,
    `The guest's memory is damaged: the page at offset ${offset} does not hold what the guest wrote.`,
    "The guest's disk is not initialized.",
    "The guest's disk is already initialized with another seed.",
    "The guest's disk has grown more often than the guest can record.",
    'The guest has no virtio NIC with that index.',
    'The guest did not understand the request.',
  ];
  return messages[fault - 1] ?? `The guest reported the unknown fault ${fault}.`;
}

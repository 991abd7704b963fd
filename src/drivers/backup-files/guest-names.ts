/**
 * A guest's file names are arbitrary bytes. They are shown as text in which `\xNN` stands for a byte, and the
 * same text names the file again.
 */

import { isUtf8 } from 'node:buffer';
import { DriverError } from '../types.ts';

/** guestfish reads lines of at most 8 KiB, and a byte takes up to four characters. */
const max_path_bytes = 2_000;

const hexEscapes = (bytes: Buffer): string => bytes.toString('hex').replace(/../g, '\\x$&');

const escapeBytes = (bytes: Buffer, unsafe: RegExp): string =>
  bytes.toString('latin1').replace(unsafe, (char) => hexEscapes(Buffer.from(char, 'latin1')));

export function escapeName(name: Buffer): string {
  if (!isUtf8(name)) return escapeBytes(name, /[^ -~]|\\| $/g);
  return name.toString().replace(/[\p{C}\p{Zl}\p{Zp}\\]| $/gu, (char) => hexEscapes(Buffer.from(char)));
}

export function unescapeName(text: string): Buffer {
  const parts = text.split(/\\x([0-9a-fA-F]{2})/);
  return Buffer.concat(parts.map((part, at) => Buffer.from(part, at % 2 === 1 ? 'hex' : 'utf8')));
}

/** Quotes one argument of a guestfish command, so that guestfish interprets none of its characters. */
export function guestfishWord(word: string | Buffer): string {
  const bytes = Buffer.from(word);
  if (bytes.includes(0) || bytes.length > max_path_bytes)
    throw new DriverError('invalid', `expected a path of at most ${max_path_bytes} bytes, without NUL bytes`);
  return `"${escapeBytes(bytes, /[^\w/.-]/g)}"`;
}

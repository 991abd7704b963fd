/**
 * The one decoder for files that people save and for bodies that clients send. Byte order marks, UTF-16 and
 * the line ends of other systems give the same text as a clean UTF-8 file. No error repeats the content,
 * which may be a secret.
 */
import { fileFormatOf } from './file-format.ts';
import { max_json_depth, max_request_containers, max_request_keys, tooLarge } from './input-limits.ts';

/** Input that cannot be read. The message starts with "it", and follows the name of the input. */
export class TextError extends Error {
  readonly too_large: boolean;
  constructor(message: string, too_large = false) {
    super(message);
    this.name = 'TextError';
    this.too_large = too_large;
  }
}

export interface DecodeOptions {
  /**
   * If true, bytes that are not UTF-8 become {@link undecodable}, and the caller refuses the lines where that
   * matters. This is for files that must not stop working because of a comment in Latin-1.
   */
  readonly lenient?: boolean;
}

export const undecodable = '\ufffd';

/**
 * Detects the encoding. Without a byte order mark, UTF-16 is recognized by the zero bytes of its first two
 * characters.
 */
function encodingOf([a, b, c, d]: Uint8Array): string {
  if ((a === 0 && b === 0 && d) || (a && c === 0 && d === 0 && (b === 0 || b === 0xfe))) return 'utf-32';
  if ((a === 0xff && b === 0xfe) || (a && b === 0 && c && d === 0)) return 'utf-16le';
  if ((a === 0xfe && b === 0xff) || (a === 0 && b && c === 0 && d)) return 'utf-16be';
  return 'utf-8';
}

function strictly(encoding: string, bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

function characters(bytes: Uint8Array, lenient: boolean): string {
  const encoding = encodingOf(bytes.subarray(0, 4));
  const text = strictly(encoding, bytes);
  if (text !== null && !text.includes('\0')) return text;
  // The format is checked only after decoding has failed, because a password may begin with the same bytes as
  // an archive.
  const format = fileFormatOf(bytes);
  const binary = bytes.includes(0);
  if (format !== null && !(binary && format.is_text))
    throw new TextError(`it is ${format.name}: expected text; ${format.advice}`);
  if (encoding === 'utf-32') throw new TextError('it is UTF-32 or binary data: save it as UTF-8 text');
  if (encoding !== 'utf-8') throw new TextError('it is damaged UTF-16: save it as UTF-8');
  if (binary) throw new TextError('it contains NUL bytes: expected UTF-8 text');
  const replaced = new TextDecoder().decode(bytes);
  if (lenient) return replaced;
  const line = replaced.slice(0, replaced.indexOf(undecodable)).split('\n').length;
  throw new TextError(`it is not UTF-8 (line ${line}): save it as UTF-8, or convert it with iconv`);
}

/**
 * Returns the text with `\n` as its line end and no byte order mark.
 *
 * @throws TextError
 */
export function decodeText(bytes: Uint8Array, { lenient = false }: DecodeOptions = {}): string {
  const text = characters(bytes, lenient);
  const lines = text.includes('\n') ? text.replace(/\r{1,2}(\n|$)/g, '$1') : text.replaceAll('\r', '\n');
  // Files that were joined with cat have a byte order mark where each of them began.
  return lines.replace(/(?<=^|\n)\ufeff+/g, '');
}

/**
 * Refuses an input that is larger than `max_bytes`.
 *
 * @param whole False if more bytes may follow.
 * @throws TextError
 */
export function checkSize(size: number, max_bytes: number, whole = true): void {
  if (size > max_bytes) throw new TextError(tooLarge(whole ? size : null, max_bytes), true);
}

/**
 * The file access that decoding needs: `node:fs/promises`, or the same calls made in the storage helper
 * process.
 */
export interface Files {
  stat(path: string): Promise<{ readonly size: number }>;
  readFile(path: string): Promise<Uint8Array>;
}

/**
 * Reads and decodes a file. A file that is too large is not read.
 *
 * @throws TextError, and what `files` throws
 */
export async function decodeFile(
  files: Files,
  path: string,
  max_bytes: number,
  options?: DecodeOptions,
): Promise<string> {
  checkSize((await files.stat(path)).size, max_bytes);
  return decodeText(await files.readFile(path), options);
}

/**
 * Reads and decodes a stream. It stops reading as soon as there are more than `max_bytes`.
 *
 * @throws TextError, and what the source throws
 */
export async function decodeStream(source: AsyncIterable<Uint8Array>, max_bytes: number): Promise<string> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of source) {
    size += chunk.length;
    checkSize(size, max_bytes, false);
    chunks.push(chunk);
  }
  return decodeText(Buffer.concat(chunks));
}

/** The lines that are not blank, unchanged, with their numbers from 1. */
export function filledLines(text: string): readonly { readonly number: number; readonly line: string }[] {
  return text.split('\n').flatMap((line, at) => (line.trim() === '' ? [] : [{ number: at + 1, line }]));
}

/**
 * PEM without the indentation and blank lines that copying from a mail or a web page adds; OpenSSL refuses
 * them.
 */
export function cleanPem(text: string): string {
  return filledLines(text)
    .map(({ line }) => `${line.trim()}\n`)
    .join('');
}

interface JsonShape {
  /** The number of objects and lists. */
  readonly containers: number;
  readonly deepest: number;
  /** The most keys that one object has. */
  readonly widest: number;
}

function measureJson(text: string): JsonShape {
  let [containers, deepest, widest, keys] = [0, 0, 0, 0];
  /** The number of keys so far of each enclosing level. */
  const outer: number[] = [];
  let quoted = false;
  for (let at = 0; at < text.length && deepest <= max_json_depth; at += 1) {
    const char = text[at];
    if (char === '"') quoted = !quoted;
    else if (quoted) at += char === '\\' ? 1 : 0;
    else if (char === ':') widest = Math.max(widest, ++keys);
    else if (char === ']' || char === '}') keys = outer.pop() ?? 0;
    else if (char === '[' || char === '{') {
      containers += 1;
      deepest = Math.max(deepest, outer.push(keys));
      keys = 0;
    }
  }
  return { containers, deepest, widest };
}

function checkDepth(deepest: number): void {
  if (deepest > max_json_depth)
    throw new TextError(`it is nested too deep: expected ${max_json_depth} levels at most`);
}

/** Refuses a request to an agent that would take long to parse. @throws TextError */
export function checkRequestJson(text: string): void {
  if (text.length <= max_request_containers) return;
  const { containers, deepest, widest } = measureJson(text);
  checkDepth(deepest);
  if (containers > max_request_containers)
    throw new TextError(
      `it has ${containers} objects and lists: expected ${max_request_containers} at most`,
      true,
    );
  if (widest > max_request_keys)
    throw new TextError(`it has an object with ${widest} keys: expected ${max_request_keys} at most`, true);
}

/** `JSON.parse` with a limit on nesting. @throws TextError if it is nested too deep, otherwise SyntaxError */
export function parseJson(text: string, reviver?: (key: string, value: unknown) => unknown): unknown {
  checkDepth(measureJson(text).deepest);
  return JSON.parse(text, reviver);
}

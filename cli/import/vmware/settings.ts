/** Parses the `key = "value"` lines of VMware's .vmx, .vmsd and .vmdk files. This module does no I/O. */

import { isUtf8 } from 'node:buffer';
import { decodeText, filledLines, TextError } from '../../../src/text/decode.ts';
import { ImportError } from '../types.ts';

export const max_settings_bytes = 1 << 20;

/** Quotes untrusted text for a message. */
export const quoted = (text: string): string => JSON.stringify(text.slice(0, 300));

/** The code pages of Windows that `TextDecoder` knows only by other names. */
const code_pages: Readonly<Record<string, string>> = { 932: 'sjis', 936: 'gbk', 949: 'euc-kr', 950: 'big5' };

/** An editor that saves a file as Unicode leaves `.encoding` as it was, so valid Unicode takes precedence. */
function toUnicode(bytes: Buffer, path: string): Buffer {
  if (isUtf8(bytes) || bytes.includes(0)) return bytes;
  const label = /^[ \t]*\.?encoding[ \t]*=[ \t]*"([\w-]{1,40})"/im.exec(bytes.toString('latin1'))?.[1];
  const encoding = code_pages[/^windows-(\d+)/i.exec(label ?? '')?.[1] ?? ''] ?? label ?? 'windows-1252';
  try {
    return Buffer.from(new TextDecoder(encoding, { fatal: true }).decode(bytes));
  } catch {
    throw new ImportError(`${path} cannot be read in its declared encoding ${label}`, 'save it as UTF-8');
  }
}

export function decodeSettings(bytes: Buffer, path: string): string {
  if (bytes.length > max_settings_bytes)
    throw new ImportError(
      `${path} is larger than ${max_settings_bytes >> 20} MiB, so it is no configuration`,
    );
  try {
    return decodeText(toUnicode(bytes, path));
  } catch (error) {
    throw error instanceof TextError ? new ImportError(`${path} cannot be read: ${error.message}`) : error;
  }
}

function unescaped(value: string): string {
  return value.replace(/(?:\|[0-9a-f]{2})+/gi, (escapes) => {
    const bytes = Buffer.from(escapes.replaceAll('|', ''), 'hex');
    return bytes.toString(isUtf8(bytes) ? 'utf8' : 'latin1');
  });
}

/** Keys are case-insensitive, and an empty value counts as absent. */
export class Settings {
  readonly #values = new Map<string, string>();
  readonly #ambiguous = new Set<string>();

  /** @throws ImportError if a line is no setting. The message omits the line, which may have a secret. */
  constructor(text: string, path: string) {
    for (const { number, line } of filledLines(text)) {
      if (line.trim().startsWith('#')) continue;
      const found = /^([\w.:/@+-]+)\s*=\s*(?:"([^"]*)"\s*|([^\s"#“”„'][^"#]*))?(?:#.*)?$/.exec(line.trim());
      if (found === null) throw new ImportError(`line ${number} of ${path} is not of the form key = "value"`);
      const [key, value] = [found[1]!.toLowerCase(), unescaped(found[2] ?? found[3]?.trim() ?? '')];
      if ((this.#values.get(key) ?? value) !== value) this.#ambiguous.add(key);
      this.#values.set(key, value);
    }
  }

  /** Returns the matching keys in lower case. */
  keys(pattern: RegExp): string[] {
    return [...this.#values.keys()].filter((key) => pattern.test(key));
  }

  text(key: string): string | undefined {
    if (this.#ambiguous.has(key.toLowerCase()))
      throw new ImportError(`${key} is set twice, to different values`, 'remove the wrong line');
    return this.#values.get(key.toLowerCase()) || undefined;
  }

  /** Returns a value in lower case. */
  word(key: string): string | undefined {
    return this.text(key)?.trim().toLowerCase();
  }

  flag(key: string, fallback = false): boolean {
    const value = this.word(key) ?? String(fallback);
    if (/^(true|yes|1)$/.test(value)) return true;
    if (/^(false|no|0)$/.test(value)) return false;
    throw this.invalid(key, 'TRUE or FALSE');
  }

  integer(key: string, min: number, max: number, fallback?: number): number {
    const value = this.word(key) ?? String(fallback);
    if (/^-?\d+$/.test(value) && Number(value) >= min && Number(value) <= max) return Number(value);
    throw this.invalid(key, `a number from ${min} to ${max}`);
  }

  invalid(key: string, expected: string): ImportError {
    const value = this.text(key);
    return new ImportError(
      `${key} is ${value === undefined ? 'missing' : quoted(value)}: expected ${expected}`,
    );
  }
}

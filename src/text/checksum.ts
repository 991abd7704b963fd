/** Reads checksums as vendors publish them and as tools print them. */

import { filledLines, TextError } from './decode.ts';

export interface Checksum {
  /** The name of the hash algorithm, as OpenSSL spells it. */
  readonly algorithm: string;
  readonly hex: string;
  readonly file: string | undefined;
}

/**
 * The number of hex digits of each algorithm. A checksum without a label is assigned to the first algorithm
 * with its number of digits.
 */
const algorithms = Object.entries({
  md5: 32,
  sha1: 40,
  sha224: 56,
  sha256: 64,
  sha384: 96,
  sha512: 128,
  'sha3-256': 64,
  'sha3-512': 128,
  blake2b512: 128,
});
const most_line_chars = 1_024;
const label =
  '(?<label>md5|sha[23]?[-_ ]?(?:1|224|256|384|512)|blake2b(?:-?512)?)(?: ?(?:sum|checksum|hash))?';
const forms = [
  // BSD, OpenSSL and OVF
  String.raw`${label}\s*\((?<file>.+)\)\s*=\s*(?<value>\S+)`,
  // Download pages, container registries, subresource integrity and PowerShell
  String.raw`${label}[\s:=-]+(?<value>\S+)(?:\s+\*?(?<file>.+))?`,
  // GNU
  String.raw`(?<value>[\da-f]{32,})(?:\s+\*?(?<file>.+))?`,
  // Groups of digits, from certutil and GnuPG
  String.raw`(?:(?<file>\S+):\s+)?(?<value>[\da-f]{2,8}(?:[ :]+[\da-f]{2,8}){3,})`,
  String.raw`(?:hash *|(?<file>\S+?))[\s:]+(?<value>[\da-f]{32,})`,
  String.raw`(?<value>[a-z\d+/]+==?)(?:\s+\*?(?<file>.+))?`,
].map((form) => new RegExp(`^${form}$`, 'i'));

function hexOf(value: string): string {
  if (/^[\da-f :]+$/i.test(value)) return value.replace(/[ :]/g, '').toLowerCase();
  if (value.length % 4 !== 0 || !/^[a-z\d+/]+={0,2}$/i.test(value)) return '';
  return [...atob(value)].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join('');
}

const plainName = (name: string): string =>
  name
    .toLowerCase()
    .replace(/^sha2[-_]/, 'sha')
    .replace(/[-_ ]/g, '')
    .replace(/^blake2b$/, 'blake2b512');

/** Returns the checksum in the line, or null if it has none. */
export function checksumInLine(line: string): Checksum | null {
  if (line.length > most_line_chars) return null;
  // GNU's tools begin the line with a backslash if the file name has one.
  const text = line.trim().replace(/^\\/, '');
  for (const form of forms) {
    const { label: named, value, file } = form.exec(text)?.groups ?? {};
    if (value === undefined) continue;
    const hex = hexOf(value);
    const found = algorithms.find(
      ([name, digits]) =>
        digits === hex.length && (named === undefined || plainName(named) === plainName(name)),
    );
    return found === undefined ? null : { algorithm: found[0], hex, file: file?.trim() };
  }
  return null;
}

const baseName = (path: string): string => path.split(/[/\\]/).at(-1) ?? '';

function fileNameOf(source: string): string {
  if (!/^https?:/i.test(source)) return baseName(source);
  const name = baseName(source.replace(/[?#].*/, ''));
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

/**
 * Returns the strongest checksum in the text, as `ALGORITHM:HEX`. If the text lists several files, the file
 * name of `source` selects the entry.
 * @throws TextError
 */
export function checksumFor(text: string, source: string): string {
  const unsigned = text.split('-----BEGIN PGP SIGNATURE')[0] ?? '';
  const all = filledLines(unsigned).flatMap(({ line }) => checksumInLine(line) ?? []);
  if (all.length === 0)
    throw new TextError(
      'it has no complete checksum; expected the digits of one, or a line as sha256sum prints it',
    );
  const name = fileNameOf(source);
  const is_list = new Set(all.map(({ file }) => file)).size > 1;
  const own = all.filter(({ file = '' }) => !is_list || baseName(file) === name);
  const [best] = own.sort((a, b) => b.hex.length - a.hex.length);
  if (best === undefined) throw new TextError(`it lists several files, but not ${JSON.stringify(name)}`);
  if (own.some(({ algorithm, hex }) => algorithm === best.algorithm && hex !== best.hex))
    throw new TextError(`it has different checksums for ${JSON.stringify(name)}; give only the right one`);
  return `${best.algorithm}:${best.hex}`;
}

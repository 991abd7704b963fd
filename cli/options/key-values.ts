/**
 * Parses Ganeti's `key=value,…` option syntax. Commas separate the items, and a backslash escapes a following
 * comma or backslash. A bare `key` is true, `no_key` is false, and `-key` is null. The syntax
 * `ID:key=value,…` and indexed options build on this.
 */
import { type CliError, usageError } from '../runtime/exit-status.ts';

export type KeyValue = string | boolean | null;
export type KeyValues = Readonly<Record<string, KeyValue>>;

/** Splits the text at unescaped separators, and removes the escaping backslashes. */
export function unescapeAndSplit(text: string, separator = ','): string[] {
  const parts: string[] = [];
  let part = '';
  for (let at = 0; at < text.length; at++) {
    const char = text[at] ?? '';
    const next = text[at + 1];
    if (char === '\\' && (next === separator || next === '\\')) {
      part += next;
      at++;
    } else if (char === separator) {
      parts.push(part);
      part = '';
    } else {
      part += char;
    }
  }
  parts.push(part);
  return parts;
}

/**
 * Parses `key=value,…` into an object. It throws a usage error if a key is missing or repeated.
 * @param option the option's name, for error messages
 */
export function parseKeyValues(text: string, option: string): KeyValues {
  const values: Record<string, KeyValue> = {};
  if (text === '') return values;
  for (const part of unescapeAndSplit(text)) {
    const [key, value] = splitOne(part);
    if (key === '') {
      throw usageError(
        `${option}: the key is missing in "${part}" (in "${text}")`,
        `${option} key=value[,key=value…]`,
      );
    }
    if (Object.hasOwn(values, key)) {
      throw usageError(`${option}: the key "${key}" is given twice in "${text}"`, '');
    }
    values[key] = value;
  }
  return values;
}

function splitOne(part: string): readonly [string, KeyValue] {
  const at = part.indexOf('=');
  if (at >= 0) return [part.slice(0, at), part.slice(at + 1)];
  if (part.startsWith('no_')) return [part.slice(3), false];
  if (part.startsWith('-')) return [part.slice(1), null];
  return [part, true];
}

/** Parses `ID[:key=value,…]`, such as `kvm:kernel_path=` or `0:size=10g`. */
export function parseIdentKeyValues(
  text: string,
  option: string,
): { readonly id: string; readonly values: KeyValues } {
  const at = text.indexOf(':');
  const id = at < 0 ? text : text.slice(0, at);
  if (id === '')
    throw usageError(
      `${option}: the part before the colon is missing in "${text}"`,
      `${option} ID:key=value`,
    );
  return { id, values: parseKeyValues(at < 0 ? '' : text.slice(at + 1), option) };
}

/** Parses `kvm:key=value`, `kvm` alone, or `key=value` without a hypervisor. */
export function parseHypervisorParams(
  text: string,
  option: string,
): { readonly hypervisor: string | null; readonly values: KeyValues } {
  if (/^(kvm|fake|xen-pvm|xen-hvm|lxc|chroot)$/.test(text) || /^[a-z][a-z0-9-]*:/.test(text)) {
    const { id, values } = parseIdentKeyValues(text, option);
    return { hypervisor: id, values };
  }
  return { hypervisor: null, values: parseKeyValues(text, option) };
}

/**
 * Returns the error for a `--disk` or `--net` that does not say which device it means.
 * @param prefix the index or verb that the error suggests before the colon
 */
export function missingIndex(text: string, option: string, prefix: string): CliError {
  const params = text.replace(/^[^=:]*(:|$)/, '') || 'key=value';
  return usageError(`${option}: "${text}" does not begin with an index`, `${option} ${prefix}:${params}`);
}

/**
 * Parses indexed options such as `--disk 0:size=1g`, and returns them sorted by index. The indexes must start
 * at 0 and have no gaps, as instance creation requires.
 */
export function parseIndexed(texts: readonly string[], option: string): readonly KeyValues[] {
  const found = new Map<number, KeyValues>();
  for (const text of texts) {
    const { id, values } = parseIdentKeyValues(text, option);
    if (!/^\d+$/.test(id)) {
      throw missingIndex(text, option, String(found.size));
    }
    const index = Number(id);
    if (found.has(index))
      throw usageError(`${option}: index ${index} is given twice`, `${option} ${found.size}:…`);
    found.set(index, values);
  }
  return [...found.keys()]
    .sort((a, b) => a - b)
    .map((index, position) => {
      if (index !== position) {
        throw usageError(
          `${option}: index ${index} is given but ${position} is not`,
          `${option} ${position}:…`,
        );
      }
      return found.get(index) ?? {};
    });
}

/** Parses `yes`, `no`, `true` or `false`, in any case. */
export function parseYesNo(text: string, option: string): boolean {
  if (/^(yes|true)$/i.test(text)) return true;
  if (/^(no|false)$/i.test(text)) return false;
  throw usageError(`${option}: "${text}" is neither yes nor no`, `${option} yes`);
}

/** Parses a whole number that is at least `least`. */
export function parseWhole(text: string, option: string, least = 0): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(value) || value < least) {
    throw usageError(`${option}: invalid number "${text}": expected a whole number of at least ${least}`, '');
  }
  return value;
}

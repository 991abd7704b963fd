/** Puts the values of parameters into the phrases of phrases.ts. */
import { phrases, variants } from './phrases.ts';

type Values = (param: string) => readonly string[];

const slot = /\{(?:([\w -]+):)?(#?)([\w.]+)\}/g;
/**
 * Matches both optional parts and slots. They are replaced in one pass, so that an inserted value is never
 * read as a slot.
 */
const part = /\[([^{]*)\{#?([\w.]+)\}([^\]]*)\]|\{([\w -]+):#?([\w.]+)\}/g;
const max_listed = 4;

export function phraseOf(action: string, paramOf: (name: string) => unknown): string | undefined {
  const variant = variants.find(
    ([name, param, value]) => name === action && [value, String(value)].includes(paramOf(param)),
  );
  return variant?.[3] ?? phrases.get(action);
}

/** Returns the parameters that name the objects of a phrase. */
export const objectParams = (phrase: string): readonly string[] =>
  [...phrase.matchAll(slot)].flatMap(([, , is_plain, param]) => (is_plain ? [] : param!));

export function listText(items: readonly string[]): string {
  const shown =
    items.length > max_listed
      ? [...items.slice(0, max_listed - 1), `${items.length - max_listed + 1} more`]
      : items;
  return shown.length > 1 ? `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}` : shown.join();
}

export function fillPhrase(phrase: string, valuesOf: Values): string {
  return phrase.replace(
    part,
    (_all, before: string, optional: string, after: string, noun: string, param: string) => {
      const values = valuesOf(optional ?? param);
      if (optional) return values.length === 0 ? '' : `${before}${listText(values)}${after}`;
      if (values.length === 0) return `${/^([aeio]|up)/i.test(noun) ? 'an' : 'a'} ${noun}`;
      return `${noun}${values.length > 1 ? 's' : ''} ${listText(values)}`;
    },
  );
}

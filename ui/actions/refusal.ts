/** Finds the form field that an error from the API is about, and words the error for that field. Pure. */

/** The ways in which the API names a parameter. */
const patterns = [
  /^invalid (?<param>[\w ]+?)(?: ["'([{\d-].*?)?: (?<text>expected .*)$/s,
  /^invalid (?<param>[\w ]+?)(?: ".*?")?: (?<text>.*)$/s,
  /^(?<param>\w+) is (?:required|".*?"): (?<text>.*)$/s,
  /✖ (?<text>.*?) +→ at (?<param>[\w.]+)/s,
  /^(?:Invalid body parameters: )?(?<param>[\w.]+): (?<text>.*)$/s,
];

/**
 * A parameter's name in the API, or a pattern for errors that do not begin with that name. A pattern may have
 * its own text.
 */
export type ParamMatch = string | RegExp | { readonly pattern: RegExp; readonly text: string };

const asSentence = (text: string): string =>
  text.replace(/^[a-z]+ /, (word) => word.charAt(0).toUpperCase() + word.slice(1)).replace(/(?<![.?])$/, '.');

/** The error without the parts that only API clients need. */
export const refusalText = (message: string): string =>
  message
    .replace(/^Invalid body parameters: /, '')
    .replace(' (use --ignore-ipolicy to override)', '')
    .replace(/^[\w.-]+: (?=✖)/, '')
    .replace(/✖ (.*?) +→ at (\S+)/g, '$2: $1');

/** Returns what the field for this parameter shows, or null if the error is about something else. */
export function fieldError(message: string, param: ParamMatch): string | null {
  if (typeof param === 'object' && 'pattern' in param) return param.pattern.test(message) ? param.text : null;
  const named = patterns.map((pattern) => pattern.exec(message)?.groups).find(Boolean);
  const path = named?.['param']?.replaceAll(' ', '_').split('.') ?? [];
  if (typeof param !== 'string')
    return param.test(message)
      ? asSentence(refusalText(message).replace(/^((nic|disk) \d+|\w+_name): |, or (use )?--[\w-]+$/g, ''))
      : null;
  if (!path.includes(param) && path.join('.') !== param) return null;
  return asSentence(named!['text']!.replace(/^expected /, 'Enter '));
}

/**
 * Removes secrets from what is about to be shown or logged. It goes by the form of a value and the name of
 * its key, not by a list of fields, so it also covers new fields and the jobs that an older release has
 * stored. Pure.
 */

export const redacted = '<redacted>';

const secret_words = 'password|passwd|passphrase|secret|token|[_-]pw|(?:access|api|private|secret)[_-]?key';
const secret_name = new RegExp(`^cloud-init-user-data|(?:${secret_words})(?:[_-]hash)?$`, 'i');
const secret_assignment = new RegExp(`((?:${secret_words})=)[^\\s,]+`, 'gi');
/**
 * Matches cloud-init user data up to the end of the text. It has spaces and line breaks, so nothing tells
 * where it ends.
 */
const quoted_user_data = /(cloud[_-]init[_-]user[_-]data[\w-]{0,32}(?:=|\\?":)).+/is;
const encrypted = /(?:sealed1|skein-site-1):[\w-]+/g;

/** Whether a parameter of this name holds user data, a password or the like. */
export const isSecretName = (name: string): boolean => secret_name.test(name);

function withoutQuery(url: string): string {
  const start = url.indexOf('?');
  if (start < 0) return url;
  const punctuation = /["'),.:;]*$/.exec(url.slice(-3))?.[0] ?? '';
  return `${url.slice(0, start)}?${redacted}${punctuation}`;
}

function textWithoutUrlSecrets(text: string): string {
  if (!text.includes('://')) return text;
  return text.replace(/:\/\/\S+/g, withoutQuery).replace(/:\/\/[^\s/]*@/g, `://${redacted}@`);
}

function textWithoutSecrets(text: string): string {
  if (!text.includes(':') && !text.includes('=')) return text;
  return textWithoutUrlSecrets(text)
    .replace(quoted_user_data, `$1${redacted}`)
    .replace(secret_assignment, `$1${redacted}`)
    .replace(encrypted, redacted);
}

/** The result of `instance modify` lists its changes as pairs, such as `["os/NAME", VALUE]`. */
function nameOfPair([first]: readonly unknown[]): string {
  return typeof first === 'string' && first.startsWith('os/') ? first.slice('os/'.length) : '';
}

/** Copies only the parts that change, because listings are large and seldom contain a secret. */
function mapTexts(value: unknown, name: string, change: (text: string, name: string) => string): unknown {
  if (typeof value === 'string') return change(value, name);
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value;
  if (Array.isArray(value)) {
    let items: unknown[] | undefined;
    for (let at = 0; at < value.length; at += 1) {
      const item = mapTexts(value[at], at === 1 ? nameOfPair(value) : '', change);
      if (item === value[at]) continue;
      items ??= [...value];
      items[at] = item;
    }
    return items ?? value;
  }
  const record = value as Readonly<Record<string, unknown>>;
  let copy: Record<string, unknown> | undefined;
  for (const key of Object.keys(record)) {
    const item = mapTexts(record[key], key, change);
    if (item === record[key]) continue;
    copy ??= { ...record };
    copy[key] = item;
  }
  return copy ?? value;
}

/** Hides the credentials and the query of each URL in a text, or in all texts of a JSON value. */
export function redactUrls<T>(value: T): T {
  return mapTexts(value, '', textWithoutUrlSecrets) as T;
}

/**
 * Like {@link redactUrls}, and also hides user data, encrypted values and values with a name such as
 * `root_password`.
 */
export function redactSecrets<T>(value: T): T {
  return mapTexts(value, '', (text, name) =>
    text !== '' && isSecretName(name) ? redacted : textWithoutSecrets(text),
  ) as T;
}

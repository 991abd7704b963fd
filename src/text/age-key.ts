/** Reads the key files that `age-keygen` writes. Pure. */

export const age_key_expected = 'expected one key that begins with AGE-SECRET-KEY-1, as age-keygen writes it';

/**
 * The one X25519 identity in the text, or null. Other identities are refused, because they make age run
 * plugins.
 */
export function parseAgeKey(text: string): string | null {
  const lines = text.split(/[\r\n]/).map((line) => line.trim());
  const key = lines.filter((line) => line !== '' && !line.startsWith('#')).join('\n');
  return /^AGE-SECRET-KEY-1[0-9A-Z]{58}$/.test(key) ? key : null;
}

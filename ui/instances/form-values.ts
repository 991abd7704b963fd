/** Parses the text of form fields. An invalid number becomes null. */

export const parseCount = (text: string): number | null =>
  /^[1-9]\d{0,3}$/.test(text.trim()) ? Number(text) : null;

export const parseWords = (text: string): readonly string[] => [
  ...new Set(text.split(/[\s,]+/).filter(Boolean)),
];

export const sshKeysOf = (text: string): readonly string[] =>
  text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));

export function sshKeysProblem(text: string): string | null {
  if (text.includes('PRIVATE KEY'))
    return 'This is a private key. Paste the public key, from the file that ends in .pub.';
  const public_key = /(^|\s)(ssh|ecdsa|sk)-[\w@.-]+\s+AAAA[A-Za-z0-9+/]+=*(\s|$)/;
  return sshKeysOf(text).every((line) => public_key.test(line))
    ? null
    : 'Each line must be a public key in the format of OpenSSH, such as ssh-ed25519 AAAA…';
}

/** Parses text such as `0=1, 1=none`. Returns null if a word is not a pair. */
export function parsePairs(text: string): Readonly<Record<string, string>> | null {
  const pairs = parseWords(text.replace(/\s*=\s*/g, '=')).map((word) => word.split('='));
  return pairs.every((pair) => pair.length === 2 && pair.every(Boolean)) ? Object.fromEntries(pairs) : null;
}

/**
 * Makes text from users and scripts harmless in the place where it is written: a terminal, a shell or a list
 * file.
 */

/**
 * ASCII control characters that a terminal acts on. Tabs and line ends stay, and so do 0x01 and 0x1c to 0x1f:
 * terminals ignore them, and scripts choose them as `--separator`.
 */
const ascii_controls = /[\u0000\u0002-\u0008\u000b\u000c\u000e-\u001b]|\r(?!\n)/g;
/**
 * DEL, the 8-bit controls, and the characters that reverse the direction of text. JSON.stringify leaves them
 * as they are.
 */
const other_controls = /[\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;

/**
 * Returns the text in a form that cannot move the cursor or start an escape sequence. If the text is JSON, it
 * still parses to the same value.
 */
export function printable(text: string): string {
  return text
    .replace(ascii_controls, '?')
    .replace(other_controls, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Returns the text as one line: each control character becomes `?`. */
export function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\u2028\u2029]/gu, '?');
}

/** Whether a shell reads the word as it is written. */
export function isPlainWord(word: string): boolean {
  return /^[\w./:@%+=,-]+$/.test(word);
}

/** One word for a POSIX shell, in quotes if it needs them. */
export function shellWord(word: string): string {
  return isPlainWord(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

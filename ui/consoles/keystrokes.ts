/** Translates text into the keystrokes of a US keyboard, because a guest receives keys and not characters. */

export interface Keystroke {
  /** The X11 keysym. */
  readonly keysym: number;
  /** The physical key, named as in `KeyboardEvent.code`. */
  readonly code: string;
  readonly shift: boolean;
}

/** The character of each key without and with Shift. */
const keys: readonly (readonly [code: string, characters: string])[] = [
  ...[...'abcdefghijklmnopqrstuvwxyz'].map((c) => [`Key${c.toUpperCase()}`, c + c.toUpperCase()] as const),
  ...[...')!@#$%^&*('].map((c, digit) => [`Digit${digit}`, `${digit}${c}`] as const),
  ...Object.entries({ Backquote: '`~', Minus: '-_', Equal: '=+', BracketLeft: '[{', BracketRight: ']}' }),
  ...Object.entries({
    Backslash: '\\|',
    Semicolon: ';:',
    Quote: '\'"',
    Comma: ',<',
    Period: '.>',
    Slash: '/?',
  }),
  ['Space', ' '],
];

const keystrokes = new Map<string, Keystroke>([
  ['\n', { keysym: 0xff0d, code: 'Enter', shift: false }],
  ['\t', { keysym: 0xff09, code: 'Tab', shift: false }],
  ...keys.flatMap(([code, characters]) =>
    [...characters].map((c, at) => [c, { keysym: c.charCodeAt(0), code, shift: at === 1 }] as const),
  ),
]);

/** The characters of the text that are not on the keyboard. */
export const untypable = (text: string): readonly string[] =>
  [...new Set(text)].filter((c) => !keystrokes.has(c));

export const keystrokesOf = (text: string): readonly Keystroke[] =>
  [...text].flatMap((c) => keystrokes.get(c) ?? []);

/** The forms in which editors and other systems save a text. */

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

/** Returns encodings and line ends of the text that must all decode to the same lines. */
export function savedForms(text: string): Readonly<Record<string, Buffer>> {
  const crlf = text.replaceAll('\n', '\r\n');
  return {
    'byte order mark': Buffer.from(`\ufeff${text}`),
    CRLF: Buffer.from(crlf),
    CR: Buffer.from(text.replaceAll('\n', '\r')),
    'UTF-16': utf16(`\ufeff${crlf}`),
    'UTF-16, big-endian': utf16(`\ufeff${text}`).swap16(),
    'UTF-16 without a mark': utf16(text),
  };
}

/** The forms of `savedForms`, and forms with extra white space. */
export function untidyForms(text: string): Readonly<Record<string, Buffer>> {
  return {
    ...savedForms(text),
    'trailing blanks': Buffer.from(text.replaceAll('\n', ' \t\n')),
    'blank lines': Buffer.from(`\n${text.replaceAll('\n', '\n\n')}`),
  };
}

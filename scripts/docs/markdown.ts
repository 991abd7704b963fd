/** The little Markdown that the generated reference needs. */

/** Text that is shown as it is. Code spans are kept, because help texts use them. */
export function prose(text: string): string {
  return text
    .replace(/\s+/g, ' ')
    .split(/(`[^`]*`)/)
    .map((part) => (part.startsWith('`') ? part : part.replace(/[\\<*[]/g, '\\$&')))
    .join('')
    .trim();
}

export function sentence(text: string): string {
  return prose(text)
    .replace(/^[a-z]/, (first) => first.toUpperCase())
    .replace(/(?<=[^.])$/, '.');
}

export function code(text: string): string {
  return text === '' ? '' : `\`${text}\``;
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}

export function page(title: string, blocks: readonly string[]): string {
  const notice = '<!-- This page is generated from the source. Run `npm run docs` to update it. -->';
  return `${[`# ${title}`, notice, ...blocks.filter((block) => block !== '')].join('\n\n')}\n`;
}

/** Helpers that write the Markdown of the generated reference pages. */

/** Escapes text so that Markdown shows it literally. Code spans are kept, because help texts use them. */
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

const part_start = '<!-- The next block is generated from the source. Run `npm run docs` to update it. -->';
const part_end = '<!-- End of the generated block. -->';

/** Replaces the one generated block of a page that is otherwise edited directly. */
export function withBlock(text: string, block: string): string {
  const [start, end] = [text.indexOf(part_start), text.indexOf(part_end)];
  if (start < 0 || end < start)
    throw new Error(`The page "${text.split('\n')[0]}" needs the lines ${part_start} and ${part_end}`);
  return `${text.slice(0, start)}${part_start}\n\n${block}\n\n${text.slice(end)}`;
}

/** Renders one Markdown page with GitHub's anchors, and cuts its text into sections for the search. */
import Slugger from 'github-slugger';
import { Marked, Renderer } from 'marked';

/** @typedef {{ id: string, depth: number, heading: string, lines: string[] }} Section */
/** @typedef {{ title: string, html: string, sections: Section[] }} Page */

/** @type {(text: string) => string} */
export const escapeHtml = (text) => text.replace(/[&<>"]/g, (char) => `&#${char.charCodeAt(0)};`);

/** @type {(html: string) => boolean} */
const isComment = (html) => /^<!--.*-->\s*$/s.test(html);

/** @type {(token: { tokens?: object[], text?: string }) => string} */
const plainText = ({ tokens, text = ' ' }) => (tokens ? tokens.map(plainText).join('') : text);

/**
 * A paragraph, a row of a table and a line of code are one line each, from which the search takes its
 * excerpts.
 * @type {(block: import('marked').Token) => string[]}
 */
function linesOf(block) {
  if (block.type === 'space' || (block.type === 'html' && isComment(block.text))) return [];
  if (block.type === 'code') return block.text.split('\n');
  if (block.type === 'list') return block.items.flatMap(({ tokens }) => tokens.flatMap(linesOf));
  if (block.type === 'table') return block.rows.map((row) => row.map(plainText).filter(Boolean).join(' · '));
  return [plainText(block).replaceAll('\n', ' ')];
}

/**
 * @param {string} source
 * @param {(target: string) => string} urlOf gives the address for the target of a link or an image
 * @returns {Page}
 */
export function renderMarkdown(source, urlOf) {
  const slugger = new Slugger();
  const standard = Renderer.prototype;
  const marked = new Marked({
    // A bare address in the manual is an example, such as https://NODE:5080, and so it gets no link.
    tokenizer: { url: () => undefined },
    renderer: {
      heading({ id, depth, tokens }) {
        return `<h${depth} id="${id}"><a href="#${id}">${this.parser.parseInline(tokens)}</a></h${depth}>\n`;
      },
      link(token) {
        return standard.link.call(this, { ...token, href: urlOf(token.href) });
      },
      image(token) {
        return standard.image.call(this, { ...token, href: urlOf(token.href) });
      },
      // An element that may scroll sideways must be reachable with the keyboard.
      table(token) {
        return `<div class="wide" tabindex="0">${standard.table.call(this, token)}</div>\n`;
      },
      code: ({ text }) => `<pre class="wide" tabindex="0"><code>${escapeHtml(text)}</code></pre>\n`,
      // The manual uses no raw HTML, so text such as <name> is a placeholder and is escaped.
      html: ({ text }) => (isComment(text) ? '' : escapeHtml(text)),
    },
  });
  const blocks = marked.lexer(source);
  const sections = [];
  for (const block of blocks) {
    if (block.type === 'heading') {
      const heading = plainText(block);
      block.id = slugger.slug(heading);
      sections.push({ id: block.id, depth: block.depth, heading, lines: [] });
    } else sections.at(-1)?.lines.push(...linesOf(block));
  }
  return { title: sections[0]?.heading ?? '', html: marked.parser(blocks), sections };
}

/** @typedef {{ name: string, links: { text: string, url: string }[] }} Group */

/**
 * Reads the table of the manual's index, whose rows have a group and its links.
 * @type {(index: string, urlOf: (target: string) => string) => Group[]}
 */
export function readNavigation(index, urlOf) {
  const table = new Marked().lexer(index).find(({ type }) => type === 'table');
  if (!table) throw new Error('docs/README.md has no table, so the manual has no navigation');
  return table.rows.map(([name, { tokens }]) => ({
    name: plainText(name),
    links: tokens
      .filter(({ type }) => type === 'link')
      .map((link) => ({ text: plainText(link), url: urlOf(link.href) })),
  }));
}

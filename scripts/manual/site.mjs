/**
 * Turns the README, docs/ and every file that they link to into the files below /ui/manual/.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { framed } from './frame.mjs';
import { readNavigation, renderMarkdown } from './markdown.mjs';

const base = '/ui/manual/';
const index_page = 'docs/README.md';

/**
 * The name below /ui/manual/ of a file of the repository. What is neither a page nor an image is served as
 * plain text.
 * @type {(path: string) => string}
 */
export function builtName(path) {
  if (path === 'README.md') return 'index.html';
  const name = path
    .replace(/^docs\//, '')
    .replace(/(^|\/)\./g, '$1')
    .toLowerCase();
  if (name.endsWith('.md')) return name.replace(/md$/, 'html');
  return /\.(png|svg|txt)$/.test(name) ? name : `${name}.txt`;
}

/** @type {(root: string, dir: string) => string[]} */
function pagesIn(root, dir) {
  return readdirSync(join(root, dir), { withFileTypes: true })
    .flatMap((entry) =>
      entry.isDirectory() ? pagesIn(root, `${dir}/${entry.name}`) : `${dir}/${entry.name}`,
    )
    .filter((path) => path.endsWith('.md'))
    .sort();
}

/**
 * @param {string} root the repository
 * @param {string} version
 * @param {Omit<import('./frame.mjs').Assets, 'sections'>} assets
 * @param {(name: string, contents: string) => string} addAsset stores a file that browsers may cache, and
 * returns its URL
 * @returns {Map<string, string | Buffer>} the files by their names
 */
export function buildManual(root, version, assets, addAsset) {
  const paths = new Set(['README.md', ...pagesIn(root, 'docs')]);
  const linkFrom = (page) => (target) => {
    if (/^([a-z]+:|#)/.test(target)) return target;
    const [file, anchor] = target.split('#');
    const path = posix.join(posix.dirname(page), file);
    // A broken link must not stop an installation. site.test.ts reports it.
    if (statSync(join(root, path), { throwIfNoEntry: false })?.isFile()) paths.add(path);
    return `${base}${builtName(path)}${anchor ? `#${anchor}` : ''}`;
  };
  const files = new Map();
  const pages = new Map();
  // The loop also visits the paths that links add.
  for (const path of paths) {
    const bytes = readFileSync(join(root, path));
    if (path.endsWith('.md')) pages.set(builtName(path), renderMarkdown(String(bytes), linkFrom(path)));
    else files.set(builtName(path), bytes);
  }
  const searched = [...pages].flatMap(([name, { title, sections }]) =>
    sections.map(({ id, depth, heading, lines }) => ({
      url: `${base}${name}${depth > 1 ? `#${id}` : ''}`,
      page: title,
      heading,
      text: lines.join('\n'),
    })),
  );
  const site = {
    version,
    groups: readNavigation(readFileSync(join(root, index_page), 'utf8'), linkFrom(index_page)),
    assets: { ...assets, sections: addAsset('sections.json', JSON.stringify(searched)) },
  };
  for (const [name, page] of pages) files.set(name, framed(site, page, base + name));
  return files;
}

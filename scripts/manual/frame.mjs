/** The HTML around each page of the manual. Only the search, the theme and a phone's menu need JavaScript. */
import { escapeHtml } from './markdown.mjs';

/** @typedef {Record<'icon' | 'style' | 'script' | 'sections', string>} Assets The URL of each asset. */
/** @typedef {{ version: string, groups: import('./markdown.mjs').Group[], assets: Assets }} Site */

/** With more headings than this, the table of contents lists only the top level. */
const max_headings = 40;

/** @type {(group: import('./markdown.mjs').Group, here: string) => string} */
function navigationGroup({ name, links }, here) {
  const items = links.map(
    ({ text, url }) =>
      `<a class="nav-link" href="${url}"${url === here ? ' aria-current="page"' : ''}>${escapeHtml(text)}</a>`,
  );
  const open = links.some(({ url }) => url === here) ? ' open' : '';
  return `<details${open}><summary>${escapeHtml(name)}</summary>${items.join('')}</details>`;
}

/** @type {(sections: import('./markdown.mjs').Section[]) => string} */
function tableOfContents(sections) {
  const deepest = sections.length > max_headings ? 2 : 3;
  const items = sections
    .filter(({ depth }) => depth > 1 && depth <= deepest)
    .map(
      ({ id, depth, heading }) =>
        `<a class="nav-link depth-${depth}" href="#${id}">${escapeHtml(heading)}</a>`,
    );
  if (items.length === 0) return '';
  return `<nav class="contents" aria-label="On this page"><details open><summary>On this page</summary>${items.join('')}</details></nav>`;
}

/**
 * Returns a complete HTML page. The frame's ids contain capitals, so they cannot collide with the anchors of
 * headings. The script is not deferred, because a dark page would then flash white.
 * @type {(site: Site, page: import('./markdown.mjs').Page, url: string) => string}
 */
export function framed({ version, groups, assets }, { title, html, sections }, url) {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escapeHtml(title)} · Skein manual</title>
<link rel="icon" href="${assets.icon}">
<link rel="stylesheet" href="${assets.style}">
<script src="${assets.script}"></script>
</head>
<body>
<div class="frame">
<a class="skip-link" href="#Content">Skip to the content</a>
<header class="sidebar">
<div class="sidebar-head">
<a class="brand" href="/ui/manual/"><img class="logo" src="${assets.icon}" alt=""><span>Skein manual<small>Version ${version}</small></span></a>
<span id="Menu"></span>
</div>
<nav aria-label="Manual">${groups.map((group) => navigationGroup(group, url)).join('\n')}</nav>
<div class="sidebar-foot"><a class="nav-link" href="/ui/">Web interface</a><span id="Theme"></span></div>
</header>
<main id="Content" tabindex="-1">
<div id="Search" role="search" data-sections="${assets.sections}"></div>
<div class="document">
${tableOfContents(sections)}
<article>
${html}</article>
</div>
</main>
</div>
</body>
</html>
`;
}

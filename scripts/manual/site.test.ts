/** Checks the built HTML manual: its links, the references to it in the source, and its search. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import * as esbuild from 'esbuild';
import { slug } from 'github-slugger';
import { reasons } from '../../src/errors/reasons.ts';
import { serveWebUi } from '../../src/node/services/rapi/web-ui.ts';
import { runbooks } from '../../src/text/runbooks.ts';
import { createFind } from '../../ui/manual/find.ts';
import { uiFiles } from '../build-ui.mjs';
import { renderMarkdown } from './markdown.mjs';
import { builtName } from './site.mjs';

const root = join(import.meta.dirname, '../..');
const files: Map<string, string | Uint8Array> = await uiFiles(esbuild);
const names = [...files.keys()];
const pages = names.filter((name) => /^manual\/.*\.html$/.test(name));
const textOf = (name: string): string => String(files.get(name));
const sections_name = names.find((name) => name.endsWith('.json'))!;
const sources = globSync('{src,cli,ui,monitoring}/**/*.{ts,tsx,c,h,yml,json}', { cwd: root })
  .filter((path) => !path.endsWith('.test.ts'))
  .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }));

function exists(link: string, page = 'manual/'): boolean {
  const { pathname, hash } = new URL(link, `https://node/ui/${page}`);
  const name = pathname.replace(/\/$/, '/index.html').replace(/^\/ui\//, '');
  return (
    files.has(name) && (hash === '' || textOf(name).includes(` id="${decodeURIComponent(hash.slice(1))}"`))
  );
}

test('no link, anchor or image is broken, and nothing is loaded from another site', () => {
  assert.ok(pages.length > 100);
  const broken = pages.flatMap((page) =>
    [...textOf(page).matchAll(/ (?:href="(?!https:)|src="|data-sections=")([^"]*)"/g)]
      .filter(([, link]) => !exists(link!, page))
      .map(([, link]) => `${page}: ${link}`),
  );
  assert.deepEqual(broken, []);
});

test('every page is in the navigation', () => {
  assert.deepEqual(
    pages.filter((page) => !textOf(page).includes('aria-current="page"')),
    ['manual/index.html'],
  );
});

test('the agent serves every file of the manual by its name', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-manual-'));
  const server = createServer((request, response) => serveWebUi(request, response, dir));
  t.after(() => {
    server.close();
    rmSync(dir, { recursive: true });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  for (const name of [sections_name, ...names.filter((each) => each.includes('manual'))]) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, `${name}.gz`), gzipSync(name));
    const response = await fetch(`http://127.0.0.1:${port}/ui/${name}`, {
      signal: AbortSignal.timeout(30_000),
    });
    assert.equal(await response.text(), name);
  }
});

test('every page and section that the sources name exists', () => {
  const as_file = /(?:\bdocs|\/usr\/share\/doc\/skein)\/([\w/-]+\.md)(?:#([\w-]+)|, "([^"]+)")?/g;
  const as_url = /(?<=\/ui\/manual\/|ManualLink page=")[\w/-]+\.html(#[\w-]+)?/g;
  const named = sources.flatMap(({ path, text }) => {
    const in_files = [...text.replace(/\n\s*(\*|\/\/) /g, ' ').matchAll(as_file)].map(
      ([, file, anchor, heading = '']) => `${builtName(file)}#${anchor ?? slug(heading)}`,
    );
    return [...in_files, ...(text.match(as_url) ?? [])].map((link) => ({ path, link }));
  });
  assert.ok(named.length > 100);
  assert.deepEqual(
    named.filter(({ link }) => !exists(link)),
    [],
  );
});

/**
 * The command line of 0.2.0 chooses a runbook by these texts. The message about a share is put together from
 * two parts, so test/cluster/storage.test.ts checks its wording.
 */
const released_signs = [
  /no leader answered/,
  /no quorum confirmed/,
  /cluster has no leader/,
  /there is no leader:/,
  /has a copy of the data directory of node/,
  /was on another machine/,
  /(primary|secondary) IP \S+ is not an address of this host/,
  /if the primary replica is lost for good/,
  /no other host can take its place/,
  /to give this host the place and the disks of/,
  /not enough space/,
  /no space left on device/i,
  /there is no free space for/,
  /data directory is full/,
  /guests are paused when it is full/,
  /\d % full/,
  /has the current data of/,
  /is known to be current/,
  /has a replica that cannot be used/,
  /(is|are) (still )?out of sync/,
  /(is|are) not in sync/,
  /out-of-sync secondary replica/,
  /has a stalled resync/,
  /the replicas of (instance )?\S+ differ/,
  /had an I\/O error on the replica/,
  /\bis (suspect|lost|fenced)([:;]|$)/,
  /Its node \S+ is down/,
  /sure that the node is powered off/,
  /should be running on node/,
];

test('the table of runbooks has every runbook with its title, and only signs that the agent still gives', () => {
  // The table has no entry for `cluster-lost`, because no node is left to report a lost cluster.
  assert.deepEqual(
    [...Object.keys(runbooks), 'cluster-lost'].sort(),
    pages
      .filter((page) => page.includes('/runbooks/'))
      .map((page) => basename(page, '.html'))
      .sort(),
  );
  const agent = sources
    .filter(
      ({ path }) => path.startsWith('src/') && !/runbook(s|-pages)\.ts|\/errors\/|\/testing\//.test(path),
    )
    .map(({ text }) => text.replace(/^ *(\/?\*|\/\/).*/gm, '').replace(/\$\{[^{}]*\}/g, '1'))
    .join('\n');
  for (const [name, { title, kinds }] of Object.entries(runbooks)) {
    assert.ok(textOf(`manual/runbooks/${name}.html`).includes(`<title>${title} ·`), title);
    for (const kind of kinds) assert.ok(agent.includes(`'${kind}'`), kind);
  }
  for (const [reason, { runbook }] of Object.entries(reasons))
    if (runbook) assert.ok(agent.includes(`'${reason}'`), reason);
  for (const text of released_signs) assert.ok(text.test(agent), String(text));
});

test('anchors are those of GitHub, and placeholders and example addresses stay text', () => {
  const { html, sections } = renderMarkdown(
    "# A\n## If `a_b` isn't up\n## A\n<!-- note -->\n\nOpen <name> at https://example.org.",
    String,
  );
  assert.deepEqual(
    sections.map(({ id }: { id: string }) => id),
    ['a', 'if-a_b-isnt-up', 'a-1'],
  );
  assert.ok(html.endsWith('</h2>\n<p>Open &#60;name&#62; at https://example.org.</p>\n'), html);
});

test('the search finds topics, commands, flags, parameters and pasted errors', async () => {
  const find = await createFind(JSON.parse(textOf(sections_name)));
  for (const [query, url, excerpt] of [
    ['host died', 'runbooks/host-died.html', ''],
    ['quorom lost', 'runbooks/quorum-lost.html', ''],
    ['instance migrate', 'reference/commands.html#skein-instance-migrate', 'skein instance migrate'],
    ['--no-install', 'reference/commands.html#skein-instance-add', '--no-install'],
    ['machine_version', 'reference/hypervisor-parameters.html', 'machine_version'],
    [
      'the primary IP 198.51.100.77 is not an address of this host',
      'runbooks/change-address.html',
      'is not an address',
    ],
  ] as const) {
    const best = find(query).hits.slice(0, 5);
    const hit = best.find((each) => each.url.startsWith(`/ui/manual/${url}`));
    assert.ok(hit?.excerpt.join('').includes(excerpt), `${query}: ${best.map((each) => each.url).join(' ')}`);
  }
  for (const query of ['', '(*[\\', 'zzzzqqqq']) assert.deepEqual(find(query).hits, []);
});

test('the licence of the search library is listed', () => {
  assert.match(textOf('licenses.txt'), /^minisearch \S+ \(MIT\)$/m);
});

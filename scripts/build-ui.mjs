/**
 * Bundles the web interface (ui/) into dist/ui. `node scripts/build-ui.mjs` builds only that.
 * The names of assets contain a hash of their content, so browsers may cache them for ever. Only their gzip form is stored.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { putWhole } from './put-whole.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const out = join(root, 'dist', 'ui');
const read = (...path) => readFileSync(join(root, ...path), 'utf8');

/** The name, version, source and licence text of each package in the bundle. */
function licences(inputs) {
  const folders = new Set(
    inputs.flatMap((input) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0] ?? []),
  );
  const sections = [...folders].sort().map((folder) => {
    const { name, version, license, repository } = JSON.parse(read(folder, 'package.json'));
    // noVNC keeps further licences in docs/, and a copy of pako in vendor/.
    const texts = ['.', 'docs', 'vendor/pako']
      .filter((place) => existsSync(join(root, folder, place)))
      .flatMap((place) =>
        readdirSync(join(root, folder, place))
          .sort()
          .map((file) => join(place, file)),
      )
      .filter((file) => /^(licen[cs]e|authors)/i.test(basename(file)))
      .map((file) => read(folder, file));
    return [`${name} ${version} (${license})\nSource: ${repository?.url ?? repository}`, ...texts].join(
      '\n\n',
    );
  });
  return ['The web interface of Skein contains these libraries.', ...sections].join(
    `\n\n${'='.repeat(78)}\n\n`,
  );
}

/** The chunks that an output file imports statically. The page preloads them, which saves a round trip for each level. */
function staticImports(outputs, file) {
  const direct = outputs[file].imports
    .filter(({ kind }) => kind === 'import-statement')
    .map(({ path }) => path);
  return [...new Set(direct.flatMap((path) => [path, ...staticImports(outputs, path)]))];
}

export async function buildUi(esbuild) {
  const { outputFiles, metafile } = await esbuild.build({
    absWorkingDir: root,
    entryPoints: ['ui/main.tsx'],
    outdir: 'dist/ui/assets',
    entryNames: '[name]-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    target: ['chrome119', 'firefox124', 'safari17.4'],
    minify: true,
    metafile: true,
    write: false,
    legalComments: 'none',
    logLevel: 'warning',
  });
  const [main, { cssBundle }] = Object.entries(metafile.outputs).find(
    ([, { entryPoint }]) => entryPoint === 'ui/main.tsx',
  );
  const icon = read('ui', 'icon.svg');
  const icon_name = `icon-${createHash('sha256').update(icon).digest('hex').slice(0, 8)}.svg`;
  // The entry point's style sheet contains those of all pages.
  const assets = outputFiles
    .map(({ path, contents }) => [basename(path), contents])
    .filter(([name]) => extname(name) !== '.css' || name === basename(cssBundle))
    .concat([[icon_name, icon]]);
  mkdirSync(join(out, 'assets'), { recursive: true });
  for (const [name, contents] of assets) {
    const path = join(out, 'assets', `${name}.gz`);
    if (!existsSync(path)) putWhole(path, gzipSync(contents, { level: 9 }));
  }
  const url = (file) => `/ui/assets/${basename(file)}`;
  const tags = [
    `<link rel="icon" href="${url(icon_name)}" />`,
    `<link rel="stylesheet" href="${url(cssBundle)}" />`,
    `<script type="module" src="${url(main)}"></script>`,
    ...staticImports(metafile.outputs, main).map(
      (file) => `<link rel="modulepreload" href="${url(file)}" />`,
    ),
  ];
  putWhole(join(out, 'licenses.txt.gz'), gzipSync(licences(Object.keys(metafile.inputs))));
  putWhole(
    join(out, 'index.html.gz'),
    gzipSync(read('ui', 'index.html').replace('<!-- assets -->', tags.join('\n    '))),
  );
  const current = new Set(assets.map(([name]) => `${name}.gz`));
  for (const file of readdirSync(join(out, 'assets')))
    if (file.endsWith('.gz') && !current.has(file)) rmSync(join(out, 'assets', file), { force: true });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await buildUi(await import('esbuild'));

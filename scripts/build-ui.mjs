/**
 * Bundles the web interface (ui/) and the manual into dist/ui. `node scripts/build-ui.mjs` builds only those.
 * The names of assets contain a hash of their content, so browsers may cache them for ever. Only their gzip
 * form is stored.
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

/**
 * Returns the chunks that an output file imports statically. The page preloads them, which saves a round trip
 * for each level of imports.
 */
function staticImports(outputs, file) {
  const direct = outputs[file].imports
    .filter(({ kind }) => kind === 'import-statement')
    .map(({ path }) => path);
  return [...new Set(direct.flatMap((path) => [path, ...staticImports(outputs, path)]))];
}

const bundling = {
  absWorkingDir: root,
  outdir: 'dist/ui/assets',
  entryNames: '[name]-[hash]',
  bundle: true,
  target: ['chrome119', 'firefox124', 'safari17.4'],
  minify: true,
  metafile: true,
  write: false,
  legalComments: 'none',
  logLevel: 'warning',
};

const url = (file) => `/ui/assets/${basename(file)}`;

/**
 * Adds the bundle of `entry` to `files`. Returns the paths of its script and its style sheet, and esbuild's
 * metafile.
 */
async function bundle(esbuild, files, entry, options) {
  const { outputFiles, metafile } = await esbuild.build({ ...bundling, ...options, entryPoints: [entry] });
  const [script, { cssBundle }] = Object.entries(metafile.outputs).find(
    ([, { entryPoint }]) => entryPoint === entry,
  );
  // Keep only the entry point's style sheet, because it contains the styles of all pages.
  for (const { path, contents } of outputFiles)
    if (extname(path) !== '.css' || basename(path) === basename(cssBundle))
      files.set(`assets/${basename(path)}`, contents);
  return { script, style: cssBundle, ...metafile };
}

/**
 * Returns all files below /ui/ by name. The assets come first, so that no page is written before the assets
 * that it loads.
 */
export async function uiFiles(esbuild) {
  // These modules are imported late, so that build.mjs can report missing libraries itself.
  const { buildManual } = await import('./manual/site.mjs');
  const { buildVersion } = await import('./build-version.mjs');
  const files = new Map();
  const addAsset = (name, contents) => {
    const hashed = name.replace('.', `-${createHash('sha256').update(contents).digest('hex').slice(0, 8)}.`);
    files.set(`assets/${hashed}`, contents);
    return url(hashed);
  };
  const icon = addAsset('icon.svg', read('ui', 'icon.svg'));
  const app = await bundle(esbuild, files, 'ui/main.tsx', { format: 'esm', splitting: true });
  // The manual is bundled separately, because shared chunks would split the first load of the interface into
  // more files.
  const manual = await bundle(esbuild, files, 'ui/manual/main.tsx', { entryNames: 'manual-[hash]' });
  const assets = { icon, script: url(manual.script), style: url(manual.style) };
  for (const [name, contents] of buildManual(root, buildVersion(root), assets, addAsset))
    files.set(`manual/${name}`, contents);
  const tags = [
    `<link rel="icon" href="${icon}" />`,
    `<link rel="stylesheet" href="${url(app.style)}" />`,
    `<script type="module" src="${url(app.script)}"></script>`,
    ...staticImports(app.outputs, app.script).map(
      (file) => `<link rel="modulepreload" href="${url(file)}" />`,
    ),
  ];
  files.set('licenses.txt', licences(Object.keys({ ...app.inputs, ...manual.inputs })));
  files.set('index.html', read('ui', 'index.html').replace('<!-- assets -->', tags.join('\n    ')));
  return files;
}

/**
 * Removes what earlier builds have left below `dir`. The temporary files of a concurrent build do not end in
 * .gz.
 */
function removeOthers(files, dir) {
  for (const entry of readdirSync(join(out, dir), { withFileTypes: true })) {
    const name = `${dir}/${entry.name}`;
    if (entry.isDirectory()) removeOthers(files, name);
    else if (name.endsWith('.gz') && !files.has(name.slice(0, -3))) rmSync(join(out, name), { force: true });
  }
}

export async function buildUi(esbuild) {
  const files = await uiFiles(esbuild);
  for (const [name, contents] of files) {
    const path = join(out, `${name}.gz`);
    if (name.startsWith('assets/') && existsSync(path)) continue;
    mkdirSync(dirname(path), { recursive: true });
    putWhole(path, gzipSync(contents, { level: 9 }));
  }
  for (const dir of ['assets', 'manual']) removeOthers(files, dir);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await buildUi(await import('esbuild'));

/**
 * Finds the files and modules that a program can load at run time, so that the build can fail if a package
 * lacks one of them. A checkout hides such a mistake, because it has the sources and all libraries.
 */
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join, posix } from 'node:path';

/** Modules that no package has, and why their users work without them. */
const optional_modules = {
  bufferutil: 'ws falls back to JavaScript',
  'utf-8-validate': 'ws falls back to JavaScript',
  'msgpackr-extract': 'msgpackr falls back to JavaScript',
  '@grpc/proto-loader': 'only gRPC’s diagnostics use it, and the provider does not serve them',
};

/**
 * The source files that compute the name of what they load, and why that is safe. The keys match the ends of
 * their paths.
 */
const reviewed_sources = {
  'cli/lab/host.ts': 'it searches for bin/skeind, and reports a package without it',
  'cli/start.ts': 'it loads the bundles that it names, and those are checked',
  'src/node/start/main.ts': 'it imports the start guard by a name that is checked',
  'msgpackr/node-index.js': 'it looks for msgpackr-extract, which is optional',
  'grpc-js/build/src/channelz.js': 'the provider does not serve these diagnostics',
  'grpc-js/build/src/orca.js': 'the provider does not report its load',
};

/** With these options, esbuild reports what {@link reachOfBundle} needs. */
export const reach_options = {
  metafile: true,
  logOverride: { 'unsupported-dynamic-import': 'warning', 'unsupported-require-call': 'warning' },
};

const own_place = /\bimport\.meta\.(url|dirname|filename|resolve)\b|\b__(dir|file)name\b/;
const comments = /^\s*(\/\/|\/?\*).*$/gm;
const static_imports = /\b(from|import|import\(|require\()\s*(['"])[^'"]*\2/g;
/** The first branch of such a condition is taken only by a program that runs from its sources. */
const source_branches = /(\.endsWith\('\.ts'\)|\bfrom_source)\s*\?[^:]*:/g;
const relative_paths = /(?:(?:new URL\(|dirname,)\s*['"](?![a-z]+:|\/)|['"](?=\.\.?\/))([^'"\n]+)['"]/g;

/**
 * Returns the relative paths that a source file refers to, or null if it never looks up its own location.
 * @type {(source: string) => string[] | null}
 */
function pathsBeside(source) {
  const code = source.replace(comments, '');
  if (!own_place.test(code)) return null;
  const bundled = code.replace(static_imports, '').replace(source_branches, '');
  return [...bundled.matchAll(relative_paths)].map(([, path]) => path);
}

/** @type {typeof import('./reach.d.mts').reachOfBundle} */
export function reachOfBundle(root, { metafile, outputFiles, warnings }) {
  const [[program, { imports, inputs }]] = Object.entries(metafile.outputs);
  const imported = imports.map(({ path }) => path).filter((path) => !isBuiltin(path));
  const paths = imported.filter((path) => path.startsWith('.'));
  const computed = new Set(
    warnings.filter(({ id }) => id in reach_options.logOverride).map(({ location }) => location.file),
  );
  for (const [file, { bytesInOutput }] of Object.entries(inputs)) {
    // A name with a colon belongs to a plugin's module.
    if (bytesInOutput === 0 || file.includes(':')) continue;
    const beside = pathsBeside(readFileSync(join(root, file), 'utf8'));
    if (beside === null) continue;
    if (beside.length === 0) computed.add(file);
    // Keep only the paths that appear in the bundle, which may contain just a part of this source file.
    paths.push(...beside.filter((path) => outputFiles[0].text.includes(JSON.stringify(path))));
  }
  return {
    program,
    files: paths.map((path) => posix.join(posix.dirname(program), path)),
    modules: imported.filter((path) => !path.startsWith('.') && !Object.hasOwn(optional_modules, path)),
    computed: [...computed].filter(
      (file) => !Object.keys(reviewed_sources).some((end) => file.endsWith(end)),
    ),
  };
}

/** @type {typeof import('./reach.d.mts').reachOfLauncher} */
export function reachOfLauncher(root, program) {
  const files = readFileSync(join(root, program), 'utf8').match(/\bdist\/[\w-]+\.[cm]js\b/g) ?? [];
  return { program, files, modules: [], computed: [] };
}

/** @type {typeof import('./reach.d.mts').missingParts} */
export function missingParts(reaches, packages) {
  const problems = reaches.flatMap(({ program, files, modules, computed }) => [
    ...computed.map((file) => `${program} has ${file}, which loads a file whose name the build cannot tell`),
    ...packages
      .filter((known) => known.files.includes(program))
      .flatMap((known) =>
        [
          ...files.filter((file) => !known.files.includes(file)),
          ...modules.filter((name) => !known.modules.includes(name)),
        ].map((missing) => `${program} can load ${missing}, which ${known.name} lacks`),
      ),
  ]);
  return [...new Set(problems)];
}

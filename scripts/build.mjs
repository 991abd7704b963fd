/**
 * Bundles the programs that the launchers in bin/ run into dist/: the `skein` command, the agent and its
 * keeper. It is plain JavaScript, because scripts/package/prepare.mjs loads it.
 *
 * The build is reproducible. Each file is replaced atomically, so builds may run concurrently with each other
 * and with tests. The build fails if anything cannot be built, or if a program can load something that its
 * package lacks.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { buildNative } from './build-native.mjs';
import { putProvider } from './build-provider.mjs';
import { buildUi } from './build-ui.mjs';
import { packagesOf } from './package/contents.mjs';
import { missingParts, reach_options, reachOfBundle, reachOfLauncher } from './package/reach.mjs';
import { putWhole } from './put-whole.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const sourcemap = process.argv.includes('--sourcemap') ? 'inline' : false;

/** Packages with native code are not bundled, but loaded from node_modules at run time. */
const external = ['level', 'classic-level', 'msgpackr'];
/** The client package has no node_modules. msgpackr works without its native part. */
const client_external = ['msgpackr-extract'];
/**
 * Lets CommonJS code run in a file that Node treats as an ES module. It avoids `import`, which would evaluate
 * every export of Node's own modules, and so load parts of Node that are never used, such as its HTTP client.
 */
const module_banner =
  "const __skeinUrl=import.meta.url,require=process.getBuiltinModule('node:module').createRequire(__skeinUrl);";

/**
 * The options for CommonJS bundles. CommonJS has no `import.meta`, so `import.meta.url` is replaced by a
 * variable.
 */
const cjs = {
  format: 'cjs',
  minify: true,
  external,
  define: { 'import.meta.url': '__skeinUrl' },
  banner: { js: "const __skeinUrl=require('node:url').pathToFileURL(__filename).href;" },
};

/**
 * Keeps `node:child_process` out of Commander, which saves 2 ms at start-up. Commander needs it only for
 * subcommands that are separate programs, and Skein has none.
 */
const commander_alone = {
  name: 'commander-alone',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:child_process$/ }, ({ importer }) =>
      importer.includes('/commander/') ? { path: 'nothing', namespace: 'nothing' } : undefined,
    );
    onLoad({ filter: /^nothing$/, namespace: 'nothing' }, () => ({ contents: '' }));
  },
};

/**
 * These command groups contain much code. They are left out of the usual bundle, so that other commands start
 * faster.
 */
const rare_groups = [
  'completion/completion',
  'commands/alert/alert',
  'commands/ganeti/htools',
  'commands/ganeti/import',
  'lab/command',
  'commands/access/realm',
  'commands/sim/sim',
  'commands/top/top',
  'remote/inventory-command',
  'remote/remote-command',
].map((name) => `./${name}.ts`);

/**
 * Replaces the import of a rare group with a stub that starts the complete bundle, which then takes over. The
 * import never resolves. That is safe only in the table of groups, which is loaded before a command has done
 * anything, so all other imports stay in the bundle.
 */
const without_rare_groups = {
  name: 'without-rare-groups',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^\.\// }, ({ importer, path, namespace }) => {
      if (namespace === 'rare') return { path, external: true };
      const is_rare = importer === join(root, 'cli/command-line.ts') && rare_groups.includes(path);
      return is_rare ? { path: 'group', namespace: 'rare' } : undefined;
    });
    onLoad({ filter: /^group$/, namespace: 'rare' }, () => ({
      contents: "require('./skein-whole.cjs'); exports.then = () => {};",
    }));
  },
};

const bundles = [
  { entry: 'cli/start.ts', out: 'skein.cjs', ...cjs, banner: {} },
  {
    entry: 'cli/main.ts',
    out: 'skein-often.cjs',
    ...cjs,
    external: client_external,
    // `import()` does not work in code that is loaded from the compile cache.
    supported: { 'dynamic-import': false },
    plugins: [commander_alone, without_rare_groups],
  },
  { entry: 'cli/main.ts', out: 'skein-whole.cjs', ...cjs, external: client_external },
  { entry: 'cli/ovf/converter-main.ts', out: 'ovfconverter.cjs', ...cjs },
  { entry: 'cli/htools/main.ts', out: 'htools.cjs', ...cjs },
  { entry: 'cli/htools/hail-main.ts', out: 'hail.cjs', ...cjs },
  {
    entry: 'src/node/start/main.ts',
    out: 'agent.mjs',
    ...cjs,
    minify: false,
    // The start guard runs before any of the agent's own code.
    banner: { js: `import './start-guard.mjs';${module_banner}` },
  },
  { entry: 'src/keeper/start-guard/guard.ts', out: 'start-guard.mjs', format: 'esm', minify: true },
  {
    entry: 'src/keeper/start-guard/thread.ts',
    out: 'start-guard-thread.mjs',
    format: 'esm',
    minify: true,
  },
  {
    entry: 'src/node/cluster/leader/placement-thread.ts',
    out: 'placement-thread.mjs',
    format: 'esm',
    minify: true,
  },
  { entry: 'src/drivers/storage/storage-helper.ts', out: 'storage-helper.mjs', format: 'esm', minify: true },
  {
    entry: 'src/drivers/hypervisor/xen/monitor/main.ts',
    out: 'xen-monitor.mjs',
    format: 'esm',
    minify: true,
  },
  {
    entry: 'src/drivers/backup-store/transfer/main.ts',
    out: 'backup-transfer.mjs',
    format: 'esm',
    minify: true,
  },
  {
    entry: 'src/drivers/backup-store/transfer/hash-thread.ts',
    out: 'backup-hash-thread.mjs',
    format: 'esm',
    minify: true,
  },
  {
    entry: 'src/node/services/access/password-thread.ts',
    out: 'password-thread.mjs',
    format: 'esm',
    minify: true,
  },
  { entry: 'src/keeper/main.ts', out: 'keeper.cjs', ...cjs },
  { entry: 'src/node/start/skeind-check.ts', out: 'skeind-check.cjs', ...cjs },
  { entry: 'src/drivers/acme/order-main.ts', out: 'acme-order.cjs', ...cjs },
  { entry: 'src/drivers/sign-on/main.ts', out: 'sign-on.cjs', ...cjs },
  { entry: 'src/gate/main.ts', out: 'gate.cjs', ...cjs },
  { entry: 'src/drivers/hypervisor/kvm/firmware/tpm-relay.ts', out: 'tpm-relay.cjs', ...cjs },
  { entry: 'src/drivers/hypervisor/kvm/destinations/relay-main.ts', out: 'destination-relay.cjs', ...cjs },
  {
    entry: 'terraform/main.ts',
    out: 'provider.cjs',
    ...cjs,
    // The provider must run without node_modules. msgpackr works without its native part, and only gRPC's
    // diagnostics need the loader.
    external: ['msgpackr-extract', '@grpc/proto-loader'],
    put: (_path, contents) => putProvider(root, contents),
  },
];

/** Files that the code expects next to itself. They are copied next to the bundles. */
const assets = [
  'src/drivers/master-ip/master-ip-setup',
  'src/drivers/storage/drbd/skein-drbd-helper',
  'src/drivers/os/definitions',
  'src/drivers/storage/ext/providers',
];

function copyAsset(from, to) {
  const stats = statSync(from);
  if (!stats.isDirectory()) {
    putWhole(to, readFileSync(from), stats.mode & 0o777);
    return;
  }
  mkdirSync(to, { recursive: true });
  for (const name of readdirSync(from)) copyAsset(join(from, name), join(to, name));
}

async function loadEsbuild() {
  try {
    return await import('esbuild');
  } catch (error) {
    if (error?.code !== 'ERR_MODULE_NOT_FOUND') throw error;
    return null;
  }
}

/**
 * Escapes all non-ASCII characters. Node keeps a bundle's source in memory, and a single wide character
 * doubles its size. esbuild leaves such characters in comments and regular expressions.
 */
function asciiOnly(source) {
  return source.replace(
    /[\u0080-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

async function build(esbuild, bundle, version) {
  const { entry, out, put = putWhole, ...options } = bundle;
  const result = await esbuild.build({
    ...options,
    ...reach_options,
    define: { ...options.define, SKEIN_BUILD_VERSION: JSON.stringify(version) },
    absWorkingDir: root,
    entryPoints: [entry],
    outfile: join('dist', out),
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node26',
    sourcemap,
    legalComments: 'none',
    logLevel: 'error',
  });
  const warnings = result.warnings.filter(({ id }) => !(id in reach_options.logOverride));
  for (const text of await esbuild.formatMessages(warnings, { kind: 'warning' })) console.error(text);
  for (const { path, text } of result.outputFiles) {
    const contents = Buffer.from(asciiOnly(text));
    // cli/start.ts uses this hash to check that its cached compiled code belongs to this bundle.
    const id = createHash('sha256').update(contents).digest('hex').slice(0, 16);
    put(path, Buffer.concat([Buffer.from(`//${id}\n`), contents]));
  }
  return reachOfBundle(root, result);
}

/**
 * Returns what the programs can load but their packages lack. Only the files of this build count, because
 * dist/ keeps the files of earlier commits.
 */
function packagingProblems(reaches) {
  const launchers = ['bin/skein', 'bin/skeind'];
  const names = [
    ...bundles.map(({ out }) => out),
    ...assets.map((asset) => basename(asset)),
    'ui',
    'fast-path.node',
    'quota-errors.so',
  ];
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  return missingParts(
    [...reaches, ...launchers.map((launcher) => reachOfLauncher(root, launcher))],
    packagesOf(manifest, [...launchers, ...names.map((name) => `dist/${name}`)]),
  );
}

const esbuild = await loadEsbuild();
if (esbuild) {
  const version = (await import('./build-version.mjs')).buildVersion(root);
  mkdirSync(join(root, 'dist'), { recursive: true });
  for (const asset of assets) copyAsset(join(root, asset), join(root, 'dist', basename(asset)));
  buildNative(root);
  const outcomes = await Promise.allSettled([
    ...bundles.map((bundle) => build(esbuild, bundle, version)),
    buildUi(esbuild),
  ]);
  const failures = outcomes.filter((outcome) => outcome.status === 'rejected');
  for (const failure of failures) console.error(`build: ${failure.reason?.message ?? failure.reason}`);
  const problems = packagingProblems(outcomes.slice(0, bundles.length).flatMap(({ value }) => value ?? []));
  for (const problem of problems) console.error(`build: ${problem}`);
  if (problems.length > 0)
    console.error('Try: bundle it, or add it to the lists in scripts/package/contents.mjs or reach.mjs');
  if (failures.length + problems.length > 0) process.exitCode = 1;
} else {
  console.error('build: esbuild is not installed, so nothing was built\nTry: npm ci (without --omit=dev)');
  process.exitCode = 1;
}

/** The lists of the manual must name everything that the code has. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import { default_os_paths } from '../../src/drivers/os/os-definition.ts';
import { default_provider_paths } from '../../src/drivers/storage/ext/provider.ts';
import { commandsPage, parameters, subcommands, wholeProgram } from './commands.ts';
import { code, prose, table } from './markdown.ts';
import { network_ports } from './ports.ts';

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const matchesIn = (text: string, pattern: RegExp): string[] => [
  ...new Set([...text.matchAll(pattern)].map(([, match]) => match!)),
];

const source = globSync('{src,cli,terraform}/**/*.ts', { cwd: root })
  .filter((path) => !/\.test\.ts$|\/testing\/|^cli\/lab\//.test(path))
  .map(read)
  .join('\n');

function assertNamed(page: string, names: readonly string[]): void {
  assert.ok(names.length > 5, `only ${names.length} names were found`);
  const text = read(`docs/${page}.md`);
  const missing = names.filter(
    (name) => !new RegExp(`(\`|\\| )${RegExp.escape(name)}([\`/=]| \\|)`).test(text),
  );
  assert.deepEqual(missing, []);
}

test('the command reference describes each option, at its command or at a section that it links to', async () => {
  const sections = new Map(
    (await commandsPage())
      .split(/^##+ /m)
      .map((text) => text.split('\n'))
      .map(([heading, ...lines]) => [heading, lines]),
  );
  const rowsOf = (lines: readonly string[]) => lines.filter((line) => line.startsWith('| `'));
  function check(command: Command, path: string): void {
    const lines = sections.get(path)!;
    const named_rows = lines.flatMap((line) => {
      if (line === '[Job options](#job-options)') return rowsOf(sections.get('Job options')!);
      const home = /^(?:As for )?\[(.+?)\]\(#.+\): `/.exec(line)?.[1];
      if (home === undefined) return [];
      return matchesIn(line, /`([^`]+)`/g).flatMap((flag) =>
        rowsOf(sections.get(home)!).filter((row) => row.split('`')[1]!.split(/,? /).includes(flag)),
      );
    });
    // The usage line names an argument that has no description.
    const expected = parameters(command)
      .filter(([term, description]) => term.startsWith('-') || description !== '')
      .map(([term, description]) => [code(term), prose(description)]);
    assert.deepEqual(
      [...rowsOf(lines), ...named_rows].sort(),
      rowsOf(table([], expected).split('\n')).sort(),
      path,
    );
    for (const child of subcommands(command)) check(child, `${path} ${child.name()}`);
  }
  for (const group of subcommands(await wholeProgram())) check(group, `skein ${group.name()}`);
});

test('the table for the firewall has every port', () => {
  assertNamed(
    'guide/install',
    network_ports.map(([port]) => port),
  );
});

test('the reference names the files of the data, run and log directories', () => {
  assertNamed('reference/ports-and-files', [
    ...matchesIn(source, /join\([\w.]*(?:data|log)_dir, '([\w.-]+)'/g),
    // A driver's `run_dir` is a subdirectory, whose contents the page does not list.
    ...matchesIn(
      read('src/node/start/make-drivers.ts') + read('src/drivers/network/guest-networks.ts'),
      /join\([\w.]*run_dir, '([\w.-]+)'/g,
    ),
  ]);
});

test('the reference names the scripts and directories that an administrator provides', () => {
  assertNamed('reference/ports-and-files', [
    ...matchesIn(source, /'(\/(?:etc|srv)\/(?:skein|ganeti)\/[\w./-]+)'/g),
    ...[...default_os_paths, ...default_provider_paths].filter((path) => !path.startsWith(root)),
  ]);
});

test('the reference names every environment variable that a user may set', () => {
  // Tests, the build and Skein's own processes set these.
  const internal = /^SKEIN_(TEST.*|BOOT_ID_FILE|BUILD_VERSION|DATA_DIR|RUN_DIR|KEEPER_FD|PAUSE_AT_MS)$/;
  assertNamed(
    'reference/ports-and-files',
    matchesIn(source, /\b(SKEIN_[A-Z_]+)/g).filter((name) => !internal.test(name)),
  );
});

test('the page of dependencies has exactly the packages of package.json', () => {
  const { dependencies, optionalDependencies, devDependencies } = JSON.parse(read('package.json'));
  const packages = Object.keys({ ...dependencies, ...optionalDependencies, ...devDependencies });
  const section = read('docs/internals/dependencies.md')
    .split(/^## /m)
    .find((text) => text.startsWith('npm packages'))!;
  const first_cells = matchesIn(section, /^\| ([^|]+)/gm).join(' ');
  assert.deepEqual(
    matchesIn(first_cells, /`([^`]+)`/g).sort(),
    packages.filter((name) => !name.startsWith('@types/')).sort(),
  );
});

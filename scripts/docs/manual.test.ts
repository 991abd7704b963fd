/** The manual may show only commands, options, files and links that exist. */
import assert from 'node:assert/strict';
import { existsSync, globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { allPrograms } from '../../cli/command-line.ts';
import { commandTree } from '../../cli/completion/command-tree.ts';
import { processTerminal } from '../../cli/runtime/terminal.ts';
import { wholeProgram } from './commands.ts';
import { blockCommands, inlineCommands, read, root, withoutBlocks } from './examples.ts';

const pages = globSync(['*.md', 'docs/**/*.md'], { cwd: root });

/** Returns the anchors of a page's headings, as GitHub generates them. */
const anchorsOf = (page: string) =>
  [...withoutBlocks(page).matchAll(/^#+ (.*)/gm)].map(([, title]) =>
    title!
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

function linksOf(page: string) {
  const text = withoutBlocks(page).replace(/`[^`]*`/g, 'code');
  return [...text.matchAll(/(?<!\\)\[[^\]]*\]\((?!\w+:)([^)#]*)#?([^)]*)\)/g)].map(([, path, anchor]) => ({
    target: path ? join(dirname(page), path) : page,
    anchor,
  }));
}

/** Each `skein` and `gnt-*` command in a page's shell blocks and code spans. */
const commandsOf = (page: string) =>
  [...blockCommands(page), ...inlineCommands(page)]
    .filter(([program]) => /^(skein$|gnt-)/.test(program!))
    .map((words) => (words.includes('--') ? words.slice(0, words.indexOf('--')) : words));

test('every link leads to an existing page and heading', () => {
  const broken = pages.flatMap((page) =>
    linksOf(page)
      .filter(
        ({ target, anchor }) =>
          !existsSync(join(root, target)) || (anchor && !anchorsOf(target).includes(anchor)),
      )
      .map(({ target, anchor }) => `${page}: ${target}#${anchor}`),
  );
  assert.deepEqual(broken, []);
});

test('the index links to every page', () => {
  const linked = linksOf('docs/README.md').map(({ target }) => target);
  assert.deepEqual(
    pages.filter((page) => page !== 'README.md' && !linked.includes(page)),
    [],
  );
});

test('every skein command and option in the manual exists', async () => {
  const program = await wholeProgram();
  const wrong: string[] = [];
  const commands = pages.flatMap((page) => commandsOf(page).map((words) => ({ page, words })));
  assert.ok(commands.length > 300, `only ${commands.length} commands were found`);
  for (const { page, words } of commands.filter(({ words }) => words[0] === 'skein')) {
    let command = program;
    for (let at = 1; at < words.length && command.name() !== 'htools'; at++) {
      const word = words[at]!.replace(/^\[(?=-)|\]$/g, '');
      if (/^--?[a-zA-Z]/.test(word)) {
        const [flag, value] = word.split('=');
        const option = [...command.options, ...program.options].find(
          ({ short, long }) => flag === short || flag === long,
        );
        // The launcher script handles --version and --print-node, so the parser does not know them.
        if (!option && !flag!.endsWith('*') && !['--help', '--version', '--print-node'].includes(flag!))
          wrong.push(`${page}: ${flag} in ${words.join(' ')}`);
        if (option?.required && value === undefined) at += 1;
      } else if (command.commands.length > 0 && /^[a-z]/.test(word)) {
        const children = word
          .split(/\\?\|/)
          .map((name) => command.commands.find((child) => [child.name(), ...child.aliases()].includes(name)));
        if (children.includes(undefined)) {
          wrong.push(`${page}: ${word} in ${words.join(' ')}`);
          break;
        }
        command = children[0]!;
      }
    }
  }
  assert.deepEqual(wrong, []);
});

test('every gnt-* command in the manual exists', async () => {
  const known = commandTree(await allPrograms(processTerminal())).map(({ path }) => path);
  const wrong = pages.flatMap((page) =>
    commandsOf(page)
      .filter(([program, name]) => program !== 'skein' && /^[a-z-]+$/.test(name!) && !name!.startsWith('-'))
      .map(([program, name]) => `${program} ${name}`)
      .filter((path) => !known.includes(path))
      .map((path) => `${page}: ${path}`),
  );
  assert.deepEqual(wrong, []);
});

test('source files that the manual names exist, and the guide names none', () => {
  const wrong = pages.flatMap((page) =>
    [...read(page).matchAll(/(?<![\w/.-])(?:src|cli|sim|test|bench|scripts)\/[\w/-]+\.(?:test\.)?ts\b/g)]
      .filter(([path]) => !/[A-Z]/.test(path))
      .filter(([path]) => /^docs\/(guide|runbooks)/.test(page) || !existsSync(join(root, path)))
      .map(([path]) => `${page}: ${path}`),
  );
  assert.deepEqual(wrong, []);
});

test('folders and partial source paths that the manual names exist', () => {
  const folders = 'src,cli,ui,terraform,monitoring,sim,test,bench,scripts';
  const paths = globSync(`{${folders}}/**`, { cwd: root }).map((path) => `/${path}`);
  const is_source = new RegExp(`^(${folders.replaceAll(',', '|')})/|^\\w.*\\.(tsx?|c)$`);
  const wrong = pages.flatMap((page) =>
    [...withoutBlocks(page).matchAll(/`([a-z\d_./-]+?)\/?`/g)]
      .filter(([, name]) => is_source.test(name!))
      // A page may name a test file without the suffix `.test.ts`.
      .filter(([, name]) => !paths.some((path) => path.endsWith(`/${name}`) || path === `/${name}.test.ts`))
      .map(([, name]) => `${page}: ${name}`),
  );
  assert.deepEqual(wrong, []);
});

test('headings that comments in the source name exist', () => {
  const wrong = globSync('{src,cli,sim,test,bench}/**/*.{ts,c,h}', { cwd: root }).flatMap((file) =>
    [...read(file).matchAll(/(docs\/[\w/-]+\.md), "([^"\n]+)"/g)]
      .filter(([, page, heading]) => !read(page!).includes(`# ${heading}\n`))
      .map(([reference]) => `${file}: ${reference}`),
  );
  assert.deepEqual(wrong, []);
});

test('pages that the source names exist', () => {
  const files = globSync(['{src,cli,sim,test,bench,scripts}/**/*.{ts,md,service,conf}', '.ci/run'], {
    cwd: root,
  });
  const wrong = files.flatMap((file) =>
    [...read(file).matchAll(/(?<![\w/])docs\/[\w/-]+\.md/g)]
      .filter(([path]) => !existsSync(join(root, path)))
      .map(([path]) => `${file}: ${path}`),
  );
  assert.deepEqual(wrong, []);
});

test('no part of the manual has grown beyond its number of words', () => {
  // Together, the limits are 175,000 words. A limit for each page would only move text to other pages.
  const max_words = { '.': 5_330, guide: 41_990, runbooks: 9_380, reference: 85_450, internals: 32_850 };
  const too_long = Object.entries(max_words).flatMap(([folder, limit]) => {
    const text = globSync(`docs/${folder}/*.md`, { cwd: root }).map(read).join('\n');
    const words = text.match(/\S+/g)!.length;
    return words > limit ? `docs/${folder} has ${words} words, but its limit is ${limit}` : [];
  });
  assert.deepEqual(too_long, []);
});

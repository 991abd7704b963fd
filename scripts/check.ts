/**
 * `npm run check`: format, lint, types, the import rules, the width of comments, the test plan, and whether
 * the generated reference is current. It runs all checks, reports every problem, and exits with 1 if there is
 * one.
 */

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { plan } from '../test/plan.ts';
import { checkBoundaries, type Violation } from './boundaries.ts';
import { planProblems } from './ci/check-plan.ts';
import { durationOf } from './ci/choose.ts';
import { damagedLines, readRecord, record_path } from './ci/record.ts';
import { statusOf } from './ci/status.ts';
import { checkCommentWidth } from './comment-width.ts';
import { checkMessageMatching } from './message-matching.ts';
import { planFiles } from './suites.ts';
import { checkTemplateNames } from './template-names.ts';

const root = join(import.meta.dirname, '..');
const source_folders = ['src', 'cli', 'terraform', 'sim', 'scripts', 'bench', 'test'];
const tool_timeout_ms = 300_000;

/** Runs a program of node_modules; its output goes straight to the terminal. */
function tool(title: string, program: string, args: readonly string[]): boolean {
  const { status, signal, error } = spawnSync(join(root, 'node_modules', '.bin', program), args, {
    cwd: root,
    stdio: 'inherit',
    timeout: tool_timeout_ms,
  });
  if (error !== undefined)
    console.error(`${title}: ${program} could not run: ${error.message} (try \`npm ci\`)`);
  else if (signal !== null) console.error(`${title}: ${program} was ended by ${signal}`);
  return status === 0;
}

function boundaries(): boolean {
  const violations: Violation[] = [];
  let files = 0;
  for (const folder of source_folders) {
    for (const file of filesIn(folder, /\.ts$/)) {
      const source = readFileSync(join(root, file), 'utf8');
      violations.push(...checkBoundaries(file, source), ...checkTemplateNames(file, source));
      files += 1;
    }
  }
  return report('Boundaries', files, violations);
}

/** Applies a check of the text to every source file, including those of the web interface. */
function checkEveryFile(
  title: string,
  check: (path: string, source: string) => readonly Violation[],
): boolean {
  const files = [...source_folders, 'ui'].flatMap((folder) => filesIn(folder, /\.(tsx?|mjs)$/));
  const violations = files.flatMap((file) => check(file, readFileSync(join(root, file), 'utf8')));
  return report(title, files.length, violations);
}

function report(title: string, files: number, violations: readonly Violation[]): boolean {
  for (const { file, line, message } of violations) console.error(`${file}:${line}: ${message}`);
  console.log(`${title}: ${files} files, ${violations.length} violations.`);
  return violations.length === 0;
}

function testPlan(): boolean {
  const files = source_folders.flatMap((folder) => filesIn(folder, /\.test\.ts$/));
  const edited = damagedLines(root).map(
    (line) => `The runner did not write this line of ${record_path}. Restore it with git: ${line}`,
  );
  const problems = [...planProblems(plan, files), ...edited];
  for (const problem of problems) console.error(problem);
  const record = readRecord(root);
  const all = planFiles().map((file) => statusOf(file, '', record));
  const measured = all.filter(({ latest }) => latest?.seconds !== undefined);
  const minutes = Math.ceil(durationOf(measured) / 60);
  console.log(
    `Test plan: ${measured.length} of ${all.length} files are measured, and take ${minutes} minutes.`,
  );
  return problems.length === 0;
}

function filesIn(folder: string, pattern: RegExp): readonly string[] {
  let names: string[];
  try {
    names = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
  } catch (error) {
    // A folder that does not exist yet has nothing to check.
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return [];
    throw error;
  }
  return names
    .filter((name) => pattern.test(name) && !name.includes('node_modules'))
    .map((name) => `${folder}/${name}`)
    .sort();
}

const outcomes: readonly (readonly [string, boolean])[] = [
  ['format and lint', tool('format and lint', 'biome', ['check', '--error-on-warnings', '.'])],
  ['types', tool('types', 'tsc', ['-p', '.'])],
  ['types of the web interface', tool('types of the web interface', 'tsc', ['-p', 'ui'])],
  ['boundaries', boundaries()],
  ['comment width', checkEveryFile('Comment width', checkCommentWidth)],
  ['matching of messages', checkEveryFile('Matching of messages', checkMessageMatching)],
  ['test plan', testPlan()],
  ['reference', tool('reference', 'node', ['scripts/docs/generate.ts', '--check'])],
];
const failed = outcomes.filter(([, ok]) => !ok).map(([title]) => title);
console.log(failed.length === 0 ? 'check: passed' : `check: failed: ${failed.join(', ')}`);
process.exitCode = failed.length === 0 ? 0 : 1;

/**
 * Tests the command line of the long-running simulation: it saves its progress, resumes from it, and stops
 * cleanly on request.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { readState } from './run-swarm-state.ts';

const program = fileURLToPath(new URL('./run-swarm.ts', import.meta.url));
const short = ['--hours', '0.005', '--nodes', '3', '--seed', '0x51'];
let dir: string;
before(() => {
  dir = mkdtempSync(join(tmpdir(), 'skein-swarm-'));
});
after(() => rmSync(dir, { recursive: true, force: true }));

function start(args: readonly string[], env = process.env) {
  const child = spawn(process.execPath, [program, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    cwd: dir,
    env,
  });
  const said = { out: '', err: '' };
  child.stdout.on('data', (chunk: Buffer) => {
    said.out += chunk.toString();
  });
  child.stderr.on('data', (chunk: Buffer) => {
    said.err += chunk.toString();
  });
  return { child, said };
}

const ended = (child: ChildProcess) =>
  new Promise<number | null>((resolve) => void child.on('close', (code) => resolve(code)));

test('one run: a timeline, a summary, and the same again as JSON', { timeout: 120_000 }, async () => {
  const one = start(short);
  assert.equal(await ended(one.child), 0, one.said.out + one.said.err);
  assert.match(one.said.out, /n1 leads, in term \d+/);
  assert.match(one.said.out, /oracles: all held/);
  const again = start([...short, '--json']);
  assert.equal(await ended(again.child), 0);
  const { trace, breach, timeline } = JSON.parse(again.said.out) as Record<string, unknown>;
  assert.ok(one.said.out.includes(`trace ${String(trace)}`), 'a timeline, or JSON, changes nothing');
  assert.equal(breach, null);
  assert.ok((timeline as unknown[]).length > 5);
});

test('a budget: stopped by SIGTERM, then resumed from its account', { timeout: 240_000 }, async () => {
  const file = join(dir, 'account.json');
  const args = [...short, '--jobs', '2', '--resume', file];
  const { child, said } = start(['--forever', ...args]);
  const code = ended(child);
  await new Promise<void>((resolve) => {
    child.stdout.on('data', () => {
      if (/^seed 0x/m.test(said.out)) resolve();
    });
  });
  child.kill('SIGTERM');
  assert.equal(await code, 0, said.out + said.err);
  assert.match(said.out, /stopped; 2 seeds under way|stopped; 1 seeds under way/);
  const before_it = readState(file)!;
  assert.ok(before_it.seeds >= 1 && before_it.open.length >= 1, JSON.stringify(before_it));
  const more = start(['--budget', '1', ...args]);
  assert.equal(await ended(more.child), 0, more.said.out + more.said.err);
  const after_it = readState(file)!;
  assert.ok(after_it.seeds > before_it.seeds);
  assert.deepEqual(after_it.open, [], 'what was open was run');
  assert.ok(after_it.repeated >= 1);
});

test('wrong arguments are told apart from broken rules', { timeout: 60_000 }, async () => {
  for (const args of [['--nodes', 'x'], ['--budget', '2x'], ['--nonsense'], ['--resume', 'f']]) {
    const { child, said } = start(args);
    assert.equal(await ended(child), 2, said.out);
    assert.match(said.err, /^sim: .*\nTry: /);
  }
});

/** The source of a module that injects a bug (a mutant) into any process that preloads it. */
const with_mutant = `
import { registerHooks } from 'node:module';
import { filesOf, patched } from '${new URL('./mutants/mutant.ts', import.meta.url)}';
import { mutants } from '${new URL('./mutants/table.ts', import.meta.url)}';
const mutant = mutants.find(({ name }) => name === 'lease-counted-from-the-reply');
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    const file = [...filesOf(mutant)].find((one) => url.endsWith(one));
    return file ? { ...loaded, source: patched(file, String(loaded.source), mutant.edits) } : loaded;
  },
});`;

test('a seed that breaks a rule says how it is replayed, and leaves a scenario', {
  timeout: 120_000,
}, async () => {
  writeFileSync(join(dir, 'mutant.mjs'), with_mutant);
  const env = { ...process.env, NODE_OPTIONS: '--import ./mutant.mjs' };
  for (const how of [[], ['--budget', '1m']]) {
    const { child, said } = start([...short, ...how, '--shrink', '2s'], env);
    assert.equal(await ended(child), 1, said.out + said.err);
    const [, seed] = /^replay: .* --seed 0x(\w+)/m.exec(said.out) ?? assert.fail(said.out);
    assert.match(said.err, /acts after \d+ runs; O1/);
    assert.match(readFileSync(join(dir, `seed-${seed}`, 'why.md'), 'utf8'), /It broke: O1/);
  }
});

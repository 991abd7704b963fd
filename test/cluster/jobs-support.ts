/**
 * Shared helpers for the tests of jobs. They start agents with test hooks, describe a lab from outside, and
 * check that a finished job has left nothing behind.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { hostProcesses } from '../../cli/lab/host.ts';
import type { LabOptions } from '../../cli/lab/lab.ts';
import type { NodeLayout } from '../../cli/lab/layout.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import type { OpInput } from '../../src/config/model.ts';
import {
  type CleanUp,
  commandLine,
  findAgent,
  type Lab,
  rows,
  submitAndWait,
  waitUntil,
  withLab,
} from './support.ts';
import { isPoolFile } from './support-pools.ts';

/**
 * Starts a lab whose agents have test hooks, and whose keepers restart them without the back-off of a real
 * host.
 * @param env Environment variables that are set only for the lab's daemons.
 */
export async function withHookedLab(
  t: CleanUp,
  options: Omit<LabOptions, 'dir'> = {},
  env: Readonly<Record<string, string>> = {},
): Promise<Lab> {
  const hooked: Readonly<Record<string, string>> = { SKEIN_TEST: '1', SKEIN_TEST_RESTART_MS: '100', ...env };
  const before = Object.keys(hooked).map((key): [string, string | undefined] => [key, process.env[key]]);
  Object.assign(process.env, hooked);
  try {
    return await withLab(t, options);
  } finally {
    for (const [key, value] of before) {
      if (value === undefined) delete process.env[key];
      else process.env[key] = value;
    }
  }
}

function filesBelow(directory: string): readonly string[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && !isPoolFile(entry.name))
    .map((entry) => join(entry.parentPath, entry.name));
}

/** Returns the files of the step journal that a host's agent keeps on disk. */
export function journalKeys(lab: Lab, name: string): readonly string[] {
  return filesBelow(join(lab.node(name).data_dir, 'journal'));
}

interface FakeGuest {
  readonly state: string;
  readonly resets: number;
  readonly guest: { readonly name: string; readonly epoch: number; readonly memory_mib: number };
}

/** Returns the fake guests of a host, read from its state files. */
export function fakeGuests(lab: Lab, name: string): readonly FakeGuest[] {
  return filesBelow(join(lab.node(name).run_dir, 'fake'))
    .filter((path) => path.endsWith('.json'))
    .map((path) => JSON.parse(readFileSync(path, 'utf8')) as FakeGuest);
}

/** Describes a fake guest in a line that begins like `web epoch 1 running`. */
function fakeGuestLine({ guest, state, resets }: FakeGuest): string {
  return `${guest.name} epoch ${guest.epoch} ${state}, ${guest.memory_mib} MiB, resets ${resets}`;
}

/**
 * Returns the names of the guests that a host's QEMU processes run. A process without a name is only an
 * agent's query for QEMU's version.
 */
function realGuests(node: NodeLayout): readonly string[] {
  return hostProcesses(node)
    .map(({ pid }) => commandLine(pid))
    .filter(([program = '', ...words]) => program.includes('qemu-system') && words.includes('-name'))
    .map((words) => words[words.indexOf('-name') + 1] ?? '');
}

/** Returns the aliases of Skein's tap devices on a host, which say what each is for. */
async function taps({ namespace }: NodeLayout): Promise<readonly string[]> {
  if (namespace === null) return [];
  const links = JSON.parse(await runTool(['ip', '-n', namespace, '-j', 'link', 'show'])) as {
    ifalias?: string;
  }[];
  return links.map(({ ifalias = '' }) => ifalias).filter((alias) => alias.startsWith('skein '));
}

const uuid_pattern = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

/**
 * Describes everything that jobs change, with one fact per line. UUIDs are masked, because they differ
 * between runs, and nodes are written as `@name`. Guests and disks are read from the hosts' files, and not
 * from what the agents report.
 */
export async function observe(lab: Lab, via: string): Promise<readonly string[]> {
  const lines: string[] = [];
  const [instances, nodes, tags, cluster, locks] = await Promise.all([
    rows(lab, via, 'instance'),
    rows(lab, via, 'node'),
    rows(lab, via, 'tag'),
    rows(lab, via, 'cluster'),
    rows(lab, via, 'lock'),
  ]);
  for (const row of instances) {
    const facts = [
      row.admin_state,
      `@${row.pnode}`,
      `epoch ${row.epoch}`,
      JSON.stringify(row.custom_beparams),
    ];
    lines.push(`instance ${row.name}: ${facts.join(', ')}`);
  }
  for (const row of nodes) lines.push(`node @${row.name}${row.drained ? ' drained' : ''}`);
  for (const row of tags) lines.push(`tag ${row.path} ${row.tag}`);
  lines.push(`cluster max_running_jobs ${cluster[0]?.max_running_jobs}`);
  for (const row of locks) lines.push(`lock ${row.name} of ${JSON.stringify(row.owner)}`);
  for (const node of lab.nodes) {
    for (const guest of fakeGuests(lab, node.name))
      lines.push(`guest on @${node.name}: ${fakeGuestLine(guest)}`);
    for (const name of realGuests(node)) lines.push(`process of QEMU on @${node.name}: ${name}`);
    for (const alias of await taps(node)) lines.push(`tap on @${node.name}: ${alias}`);
    for (const path of journalKeys(lab, node.name))
      lines.push(`journal of @${node.name}: ${relative(lab.dir, path)}`);
  }
  for (const path of filesBelow(join(lab.dir, 'shared'))) lines.push(`file ${relative(lab.dir, path)}`);
  for (const { name, disk_dir } of lab.nodes) {
    const own = disk_dir ?? join(lab.dir, 'file');
    for (const path of filesBelow(own)) lines.push(`disk of @${name}: ${relative(own, path)}`);
  }
  return lines.map((line) => line.replaceAll(uuid_pattern, 'UUID')).sort();
}

/**
 * Waits until the lab's description matches. Some traces disappear only after every node has applied the end
 * of the job.
 */
export async function assertLooksLike(
  lab: Lab,
  via: string,
  same: (lines: readonly string[]) => boolean,
  expected: readonly string[],
  context: string,
): Promise<void> {
  let seen: readonly string[] = [];
  try {
    await waitUntil(
      async () => {
        seen = await observe(lab, via);
        return same(seen);
      },
      'the lab to look as it must',
      20_000,
    );
  } catch (error) {
    const missing = expected.filter((line) => !seen.includes(line));
    const extra = seen.filter((line) => !expected.includes(line));
    throw new Error(
      `${context}: ${(error as Error).message}\nmissing:\n  ${missing.join('\n  ')}\nleft over:\n  ${extra.join('\n  ')}`,
      { cause: error },
    );
  }
}

/** Runs the opcodes as one job, and throws unless it succeeds. */
export async function mustSucceed(lab: Lab, via: string, ops: readonly OpInput[]): Promise<void> {
  if (ops.length === 0) return;
  const job = await submitAndWait(lab, via, ops);
  if (job.status !== 'success')
    throw new Error(
      `${ops.map((op) => op.OP_ID).join(', ')}: ${job.status} ${JSON.stringify(job.ops.map((op) => op.result))}`,
    );
}

/** The number that the next job gets. */
export async function nextJob(lab: Lab, via: string): Promise<number> {
  const jobs = await rows(lab, via, 'job');
  return Math.max(0, ...jobs.map((job) => Number(job.id))) + 1;
}

/** Returns the PID of a host's agent, or 0 if no agent is running. */
export function agentOf(lab: Lab, name: string): number {
  return findAgent(lab, name)?.pid ?? 0;
}

/**
 * Returns a `CleanUp` for the resources that a suite's `before` hook creates. Call it in the suite's body,
 * because an `after` hook that is registered inside `before` runs as soon as `before` ends.
 */
export function cleanUpOf(
  after: (clean: () => Promise<void>, options?: { timeout?: number }) => void,
): CleanUp {
  const all: (() => Promise<void>)[] = [];
  after(
    async () => {
      for (const clean of all.reverse()) await clean();
    },
    { timeout: 120_000 },
  );
  return { after: (clean) => all.push(clean) };
}

/**
 * Skein as a guest's client sees it: the Debian package on three hosts with Debian 13, the default settings,
 * and PostgreSQL on a mirrored disk. See docs/internals/acceptance.md.
 */
import { after, test } from 'node:test';
import { formatTable } from '../../../cli/output/table.ts';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { containerSkipReason } from '../support/systemd-container.ts';
import { events } from './events.ts';
import { judge, measure, type Result } from './judge.ts';
import { createSite, type Site } from './site.ts';

const skip =
  containerSkipReason() ||
  ((await findProgram('psql')) === null && 'needs the Debian package postgresql-client');

let cleanup = new AsyncDisposableStack();
/** The cluster under test. The first event that runs creates it, and later events share it. */
let shared: Promise<Site> | null = null;
const rows: (readonly string[])[] = [];

async function removeSite(): Promise<void> {
  const used = cleanup;
  [cleanup, shared] = [new AsyncDisposableStack(), null];
  await used.disposeAsync();
}

function cellsOf(result: Result | null): readonly string[] {
  if (result === null) return ['-', '-', '-', '-'];
  const { commits, lost, stall_ms, connections } = result;
  const stall = `${(stall_ms / 1000).toFixed(1)} s`;
  return [String(commits), String(lost.length), stall, connections === 1 ? 'kept' : 'new'];
}

for (const event of events)
  test(event.name, { skip, timeout: 2_400_000 }, async (t) => {
    shared ??= createSite(cleanup);
    const site = await shared;
    let result: Result | null = null;
    try {
      result = await measure(site, event);
      await judge(site, event, result);
      rows.push([event.name, event.leader, ...cellsOf(result), 'passed']);
    } catch (error) {
      rows.push([event.name, event.leader, ...cellsOf(result), 'FAILED']);
      t.diagnostic(await site.cluster.describe(site.guest.name));
      // The next event gets a new cluster, so that it does not fail for this one's reason.
      await removeSite();
      throw error;
    }
  });

after(async () => {
  const titles = ['Event', 'Leader', 'Commits', 'Lost', 'Stall', 'Connection', 'Result'];
  const columns = titles.map((title) => ({ title, align: 'left' as const }));
  if (rows.length > 0) console.log(formatTable(columns, rows, { headers: true, separator: null }).join('\n'));
  await removeSite();
});

// The containers would outlive an interrupted run.
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void cleanup.disposeAsync().finally(() => process.exit(1)));

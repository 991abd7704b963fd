/** Runs events as tests on one shared cluster, and prints a table of what the client has seen. */
import { after, test } from 'node:test';
import { formatTable } from '../../../cli/output/table.ts';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { whyNoRelease } from '../../cluster/support-old-keeper.ts';
import { containerSkipReason } from '../support/systemd-container.ts';
import type { Event } from './events.ts';
import { judge, measure, type Result } from './judge.ts';
import { createSite, type Site } from './site.ts';

const missing =
  containerSkipReason() ||
  ((await findProgram('psql')) === null && 'needs the Debian package postgresql-client');

let cleanup = new AsyncDisposableStack();
/** The cluster under test. The first event that runs creates it, and later events of its list share it. */
let shared: { readonly events: readonly Event[]; readonly site: Promise<Site> } | null = null;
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

/** @param release The commit of the release that the hosts install at first. The default is this checkout. */
export function testEvents(events: readonly Event[], release?: string): void {
  const skip = missing || (release !== undefined && whyNoRelease(release));
  for (const event of events)
    test(event.name, { skip, timeout: 2_400_000 }, async (t) => {
      if (shared?.events !== events) await removeSite();
      shared ??= { events, site: createSite(cleanup, release) };
      const site = await shared.site;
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
}

after(async () => {
  const titles = ['Event', 'Leader', 'Commits', 'Lost', 'Stall', 'Connection', 'Result'];
  const columns = titles.map((title) => ({ title, align: 'left' as const }));
  if (rows.length > 0) console.log(formatTable(columns, rows, { headers: true, separator: null }).join('\n'));
  await removeSite();
});

// The containers would outlive an interrupted run.
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void cleanup.disposeAsync().finally(() => process.exit(1)));

/**
 * A real Ganeti creates a plain and a DRBD instance on two test hosts. Skein takes them over in place and
 * gives them back. Run it with `node test/long/ganeti-takeover.ts`. It needs root and Debian's packages, and
 * takes about ten minutes.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { whyNoDrbd } from '../hosts/support/drbd-cluster.ts';
import { withUmlHosts } from '../hosts/support/uml-hosts.ts';
import { addGuests, packGaneti, startGaneti } from './ganeti-takeover/ganeti-hosts.ts';
import { giveBack, startSkein, takeOver } from './ganeti-takeover/stages.ts';
import { requireNoObstacle } from './require.ts';

requireNoObstacle(await whyNoDrbd());

test("Ganeti's guests are taken over in place, and go back", async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'skein-ganeti-'));
  t.after(() => rmSync(scratch, { recursive: true, force: true }));
  const archive = join(scratch, 'ganeti.tar');
  packGaneti(archive);
  const hosts = await withUmlHosts(t, 2);
  await startGaneti(hosts, archive);
  await addGuests(hosts);
  await startSkein(hosts);
  await takeOver(hosts);
  await giveBack(hosts);
});

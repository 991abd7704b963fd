/** Runs a burn-in on two User-Mode Linux hosts, which have their own kernels. */
import assert from 'node:assert/strict';
import type { CleanUp } from '../../../cluster/support.ts';
import { eventually } from '../../../walk/cluster.ts';
import { ok, withUmlHosts } from '../../support/uml-hosts.ts';
import { allSteps, assertPassed, burnin } from './command.ts';
import { objectsOf } from './leftovers.ts';

const list_leftovers = `
  lvs --noheadings xenvg
  grep -s cs: /proc/drbd || :
  pgrep -l qemu-system || :
  ls -d /var/lib/skein/burnin/* /var/lib/skein/images/* 2>/dev/null || :`;

export async function passOnUmlHosts(t: CleanUp, template: 'plain' | 'drbd'): Promise<void> {
  const hosts = await withUmlHosts(t, 2);
  const first = hosts[0]!;
  const skein = (line: string) => ok(first.skein(...line.split(' ')));
  await Promise.all(hosts.map((host) => ok(host.sh(`vgcreate xenvg ${host.disks[0]}`))));
  await skein(`cluster init c1 --primary-ip ${first.address}`);
  // The first connection of a slow host often times out.
  await eventually(async () => ok(hosts[1]!.skein('join', JSON.parse(await skein('--json node add')).token)));
  await skein(
    `cluster modify --vg-name xenvg --drbd-enabled yes --enabled-disk-templates ${template} --ha lease_ms=20s`,
  );

  const report = await burnin(first.socket, '--parallel --disk-growth 4m --no-nics');
  assertPassed(report, allSteps(template, 'h1', 'h2'));
  assert.deepEqual(await objectsOf((args) => ok(first.skein(...args))), []);
  for (const host of hosts) assert.equal(await ok(host.sh(list_leftovers)), '', host.name);
}

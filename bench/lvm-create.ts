/**
 * Creates and removes a `plain` instance with Skein and with Debian's Ganeti, in turn, on one User-Mode Linux
 * host.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../cli/lab/host.ts';
import { shellWord } from '../src/text/escape.ts';
import { ok, type UmlHost, withUmlHosts } from '../test/hosts/support/uml-hosts.ts';
import { ganeti, packGaneti, startGaneti } from '../test/long/ganeti-takeover/ganeti-hosts.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';

/** Skein zeroes a new volume and Ganeti does not, so a larger size favors Ganeti. */
const settings = '-t plain -n h1 -s 512 --no-install --no-start --no-nics -B memory=64 --ignore-ipolicy';

async function measure(context: BenchContext, host: UmlHost): Promise<void> {
  // Both commands run inside the host, where starting a process costs the same.
  const skein = shellWord(join(packageRoot(), 'bin/skein'));
  const scripts = {
    Skein: `${skein} instance add ${settings} a; ${skein} instance remove -f a`,
    Ganeti: `gnt-instance add ${settings} -o noop --no-name-check --no-ip-check b; gnt-instance remove -f b`,
  };
  const sides = Object.entries(scripts).map(([who, script]) => ({
    script,
    series: measureSeries(context, `lvm-create/create and remove, ${who}`, 's'),
  }));
  // The first round fills the caches, and is not counted.
  for (let round = 0; round <= context.trials; round += 1)
    for (const { script, series } of sides) {
      context.signal.throwIfAborted();
      const start_ms = nowMs();
      await ganeti(host, script);
      if (round > 0) series.add((nowMs() - start_ms) / 1000);
    }
  const [own = 0, peer = 0] = sides.map(({ series }) => series.emit());
  emitRatio(context, 'lvm-create/times faster than Ganeti', peer / own, { kind: 'at-least', value: 3 });
}

export const lvmCreate: Figure = {
  name: 'lvm-create',
  summary: 'creating and removing a plain instance, beside Ganeti on the same User-Mode Linux host',
  root: true,
  needs: [
    ['linux.uml', 'user-mode-linux'],
    ['drbdsetup', 'drbd-utils'],
    ['lvm', 'lvm2'],
    ['socat', 'socat'],
  ],
  usual_trials: 5,
  async run(context) {
    const dir = mkdtempSync(join(tmpdir(), 'skein-bench-'));
    const clean_ups: (() => Promise<void>)[] = [];
    try {
      const archive = join(dir, 'ganeti.tar');
      packGaneti(archive);
      const hosts = await withUmlHosts({ after: (each) => void clean_ups.push(each) }, 1);
      const host = hosts[0]!;
      await startGaneti(hosts, archive);
      await ok(host.skein('cluster', 'init', 'new', '--primary-ip', host.address));
      await ok(host.skein('cluster', 'modify', '--vg-name', 'xenvg', '--enabled-disk-templates', 'plain'));
      await measure(context, host);
    } finally {
      for (const cleanUp of clean_ups) await cleanUp();
      rmSync(dir, { recursive: true });
    }
  },
};

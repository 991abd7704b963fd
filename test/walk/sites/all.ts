/** The kinds of lab that the walk runs on. */

import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { useQemu10 } from '../../hosts/qemu10.ts';
import { whyNoDrbd } from '../../hosts/support/drbd-cluster.ts';
import { whyNoShiftedClock } from '../../hosts/support/shifted-clock.ts';
import { whyNoUmlHosts } from '../../hosts/support/uml-hosts.ts';
import type { OpenSite } from '../site.ts';
import { openFiles, openFilesWithStall } from './files.ts';
import { openMirror, openMixed, whyNoMixedQemu } from './mirror.ts';
import { openPaired } from './paired.ts';
import { openRbd, prepareRbd } from './rbd.ts';
import { openDrbd, openPlain } from './uml.ts';

interface SiteKind {
  /**
   * Must be called first. Resolves to what this machine lacks for the site, or to false if it lacks nothing.
   */
  prepare(): Promise<string | false>;
  readonly open: OpenSite;
  /** The guests of slow hosts write less often. */
  readonly rounds_per_s: 2 | 16;
}

async function whyNoLab(): Promise<string | false> {
  if (process.getuid?.() !== 0) return 'needs root';
  for (const program of ['qemu-system-x86_64', 'qemu-img', 'genisoimage'])
    if ((await findProgram(program)) === null)
      return `needs ${program}: apt-get install qemu-system-x86 qemu-utils genisoimage`;
  return false;
}

export const sites = {
  files: {
    prepare: async () => (await whyNoLab()) || whyNoShiftedClock(),
    open: openFilesWithStall,
    rounds_per_s: 16,
  },
  mirror: { prepare: async () => (await whyNoLab()) || whyNoMixedQemu(), open: openMirror, rounds_per_s: 16 },
  mixed: { prepare: async () => (await whyNoLab()) || whyNoMixedQemu(), open: openMixed, rounds_per_s: 16 },
  paired: { prepare: whyNoLab, open: openPaired, rounds_per_s: 16 },
  plain: { prepare: async () => (await whyNoLab()) || whyNoUmlHosts(), open: openPlain, rounds_per_s: 2 },
  drbd: { prepare: async () => (await whyNoLab()) || whyNoDrbd(), open: openDrbd, rounds_per_s: 2 },
  rbd: { prepare: async () => (await whyNoLab()) || prepareRbd(), open: openRbd, rounds_per_s: 16 },
  qemu10: { prepare: async () => (await whyNoLab()) || useQemu10(), open: openFiles, rounds_per_s: 16 },
} as const satisfies Readonly<Record<string, SiteKind>>;

export type SiteName = keyof typeof sites;

export const isSiteName = (name: string): name is SiteName => Object.hasOwn(sites, name);

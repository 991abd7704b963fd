/** The lab of files.ts on two QEMUs. n3 has QEMU 10, and the other hosts have this machine's QEMU 7.2. */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { requireProgram } from '../../../src/drivers/process/program-path.ts';
import { type CleanUp, cliOk, type Lab } from '../../cluster/support.ts';
import { programDirectory, qemu10Programs } from '../../hosts/qemu10.ts';
import { debianMirror } from '../../hosts/support/debian-suite.ts';
import type { OpenSite } from '../site.ts';
import { breakableStorage } from './breakable-storage.ts';
import { openLab, siteOf, siteWithPools } from './files.ts';

export function whyNoMixedQemu(): string | false {
  const has_7_2 = /version 7\.2\./.test(String(execFileSync('qemu-system-x86_64', ['--version'])));
  return !(has_7_2 && debianMirror()) && 'needs QEMU 7.2 and a Debian mirror in the configuration of apt';
}

async function openMixedLab(t: CleanUp, dir: string): Promise<Lab> {
  const programs = programDirectory(t);
  for (const program of ['qemu-system-x86_64', 'qemu-storage-daemon']) {
    const script = `#!/bin/sh
case "$*" in
  *[/-]n3/*) exec '${join(qemu10Programs(debianMirror()!), program)}' "$@" ;;
  *) exec '${await requireProgram(program)}' "$@" ;;
esac
`;
    writeFileSync(join(programs, program), script, { mode: 0o755 });
  }
  process.env.PATH = [programs, process.env.PATH].join(delimiter);
  const lab = await openLab(t, dir);
  await cliOk(lab, 'n1', ['cluster', 'modify', '-H', 'kvm:machine_version=pc-i440fx-7.2']);
  return lab;
}

export const openMixed: OpenSite = async (t, dir) => ({
  ...siteWithPools(await openMixedLab(t, dir), dir),
  templates: ['file', 'sharedfile', 'mirror'],
});

export const openMirror: OpenSite = async (t, dir) => {
  const lab = await openMixedLab(t, dir);
  // Conversions need a second template.
  return {
    ...siteOf(lab, dir),
    storage: breakableStorage(t, lab),
    templates: [...Array(19).fill('mirror'), 'file'],
  };
};

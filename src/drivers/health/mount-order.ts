/**
 * Orders skeind.service after the mounts of its storage directories. systemd does not do that by itself for a
 * mount with the option `nofail`, and would unmount it at shutdown while guests still run. The unit cannot
 * name these mounts, because the cluster's configuration decides where they are.
 */

import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { runCommand } from '../process/run-command.ts';

/** systemd keeps the settings that programs make here, apart from those of the administrator. */
const drop_in = '/etc/systemd/system.control/skeind.service.d/50-mounts.conf';

/** Escapes a path as `systemd-escape --path` does. */
function mountUnit(names: readonly string[]): string {
  const escaped = Buffer.from(names.join('/'))
    .toString('latin1')
    .replace(/^\.|[^\w:./]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return `${escaped.replaceAll('/', '-')}.mount`;
}

/**
 * Names every directory on the way, because any of them may become a mount point. `After=` ignores a unit
 * that does not exist, and a mount that fails does not keep the service from starting.
 */
export function mountOrderText(directories: readonly string[]): string {
  const units = directories.flatMap((directory) => {
    const names = directory.split('/').filter((name) => name !== '');
    return names.map((_name, at) => mountUnit(names.slice(0, at + 1)));
  });
  const lines = [...new Set(units)].sort().map((unit) => `After=${unit}\n`);
  return `# Skein writes this file for the storage directories of this node.\n[Unit]\n${lines.join('')}`;
}

export async function runsAsService(): Promise<boolean> {
  const groups = await readFile('/proc/self/cgroup', 'latin1').catch(() => '');
  return /:\/system\.slice\/skeind\.service(\/|$)/m.test(groups);
}

export async function orderAfterMounts(directories: readonly string[]): Promise<void> {
  const text = mountOrderText(directories);
  if (text === (await readFile(drop_in, 'utf8').catch(() => ''))) return;
  await mkdir(dirname(drop_in), { recursive: true });
  await writeFile(`${drop_in}.new`, text, { mode: 0o644, flush: true });
  await rename(`${drop_in}.new`, drop_in);
  await runCommand(['systemctl', 'daemon-reload'], { timeout_ms: 60_000 });
}

/**
 * Reads backups without Skein, as the guide describes, and compares the backup targets with the walk's model.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { judgeStill } from '../content.ts';
import type { Backup } from '../model.ts';
import type { Walk } from '../walk.ts';

type Located = Pick<Backup, 'target' | 'name' | 'id'>;

interface Manifest {
  readonly chains: readonly (readonly {
    readonly name: string;
    readonly checksums?: { readonly name: string };
  }[])[];
}

const folderOf = ({ site }: Walk, { target, name }: Located): string =>
  join(site.targets.find((each) => each.name === target)!.dir, name);

const manifestOf = (walk: Walk, backup: Located): Manifest =>
  JSON.parse(readFileSync(join(folderOf(walk, backup), `${backup.id}.json`), 'utf8'));

export const labelOf = ({ target, name, id }: Located): string => `backup ${id} of ${name} in ${target}`;

export async function listBackups({ cluster, site }: Walk): Promise<readonly Located[]> {
  const { backups, targets } = await cluster.call('backup.list', {});
  for (const { name, error } of targets) assert.equal(error, null, `target ${name} cannot be read`);
  for (const { id, problem } of backups) assert.equal(problem, null, `backup ${id} is broken`);
  // Leave out the recovery points, which the replication operations check.
  return backups
    .filter(({ target }) => !site.second || target !== 'site-dr')
    .map(({ target, instance, id }) => ({ target, name: instance, id }));
}

export async function readBackup(walk: Walk, backup: Located): Promise<readonly Buffer[]> {
  const disks: Buffer[] = [];
  const raw = join(walk.site.media_dir, 'backup.raw');
  for (const at of manifestOf(walk, backup).chains.keys()) {
    const file = join(folderOf(walk, backup), `${backup.id}.disk${at}.qcow2`);
    await promisify(execFile)('qemu-img', ['convert', '-f', 'qcow2', '-O', 'raw', file, raw], {
      timeout: 60_000,
    });
    disks.push(readFileSync(raw));
    rmSync(raw);
  }
  return disks;
}

/**
 * For each backup, the change times of its files when it was last read. Unchanged backups are not read again.
 */
const stamps = new WeakMap<Backup, string>();

export async function checkBackups(walk: Walk): Promise<void> {
  const { backups } = walk.model;
  assert.deepEqual((await listBackups(walk)).map(labelOf).sort(), backups.map(labelOf).sort(), 'the backups');
  for (const backup of backups) {
    const files = manifestOf(walk, backup).chains.flat();
    const stamp = files.map(({ name }) => statSync(join(folderOf(walk, backup), name)).ctimeMs).join();
    if (stamps.get(backup) === stamp) continue;
    for (const [at, bytes] of (await readBackup(walk, backup)).entries())
      judgeStill(backup.contents[at]!, bytes, `disk ${at} of ${labelOf(backup)}`);
    stamps.set(backup, stamp);
  }
}

/** The disk files in the targets that no backup needs. */
export function strayBackupFiles(walk: Walk): readonly string[] {
  const needed = walk.model.backups.flatMap((backup) =>
    manifestOf(walk, backup)
      .chains.flat()
      .flatMap((layer) => (layer.checksums ? [layer, layer.checksums] : [layer]))
      .map(({ name }) => join(folderOf(walk, backup), name)),
  );
  return walk.site.targets
    .filter(({ dir }) => existsSync(dir))
    .flatMap(({ dir }) =>
      readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((file) => join(dir, file)),
    )
    .filter((path) => path.includes('.qcow2') && !needed.includes(path));
}

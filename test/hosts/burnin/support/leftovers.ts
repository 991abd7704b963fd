/** Lists what a burn-in could leave behind. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { cliOk, type Lab, waitUntil } from '../../../cluster/support.ts';
import { siteOf } from '../../../walk/sites/files.ts';

/** @param skein runs a command that must succeed, and returns its output */
export async function objectsOf(skein: (args: readonly string[]) => Promise<string>): Promise<string[]> {
  const found: string[] = [];
  for (const kind of ['instance', 'image', 'network', 'backup target']) {
    const lines = await skein(`${kind} list --no-headers`.split(' '));
    found.push(...(lines.match(/^\S+/gm) ?? []).map((name) => `${kind} ${name}`));
  }
  return found;
}

/** The objects of the cluster, and the guests, volumes and directories of its hosts. */
export async function contentsOf(lab: Lab): Promise<readonly string[]> {
  const directories = lab.nodes.flatMap(({ data_dir, disk_dir }) => [
    join(data_dir, '{burnin,images}/*'),
    join(disk_dir!, '*'),
  ]);
  const site = siteOf(lab, lab.dir);
  return [
    ...(await objectsOf((args) => cliOk(lab, 'n1', args))),
    ...(await site.guests()),
    ...(await site.volumes()).map(({ path }) => path),
    ...globSync([...directories, join(lab.dir, 'shared/*')]),
  ].sort();
}

/**
 * Waits until the lab has exactly these contents, because the clean-up may continue after the command has
 * ended.
 */
export async function awaitContents(lab: Lab, wanted: readonly string[]): Promise<void> {
  const isClean = async (): Promise<boolean> => isDeepStrictEqual(await contentsOf(lab), wanted);
  await waitUntil(isClean, 'the clean-up', undefined, 1_000).catch(async () =>
    assert.deepEqual(await contentsOf(lab), wanted),
  );
}

/** Finds a guest's staging directory, and checks that the copy can succeed there. */

import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { largeTempDir } from '../ovf/temporary-images.ts';
import { usageError } from '../runtime/exit-status.ts';
import { namedDisks } from './copy/copy-guest.ts';
import { spaceFor } from './copy/copy-size.ts';
import { mibOf } from './copy/fetch-file.ts';
import { needQemuImg } from './copy/flatten.ts';
import { mibText, needSpace, openStaging, type Staging, spareBytes, storeOf } from './copy/staging.ts';
import type { GuestImportOptions, GuestPlan } from './plan.ts';
import type { Staged } from './space-on-the-way.ts';
import { ImportError, type SourceHost, type SourceRequest } from './types.ts';

export function stagingFor(
  { host, path }: SourceRequest,
  id: string,
  cwd: string,
  options: GuestImportOptions,
): Staging {
  const parent = resolve(cwd, options.tempDir ?? largeTempDir());
  if (!statSync(parent, { throwIfNoEntry: false })?.isDirectory())
    throw usageError(`--temp-dir: ${parent} is not a directory`, 'create it first');
  return openStaging(parent, JSON.stringify([host.destination, path, id]));
}

/**
 * Returns what the copy takes, and a warning if the space depends on how full the disks turn out to be.
 * @param shuts_down Whether the import will stop the guest, which it does only if the space is certain.
 * @throws ImportError if there is not enough
 */
export async function checkStaging(
  host: SourceHost,
  { guest }: GuestPlan,
  staging: Staging,
  shuts_down: boolean,
): Promise<{ readonly staged: Staged; readonly warnings: readonly string[] }> {
  const { dir } = staging;
  await needQemuImg(dir);
  const { least, most, kept, images } = await spaceFor(
    host,
    namedDisks(guest.content).map(({ disk }) => disk),
  );
  const staged = {
    store: storeOf(dir),
    present_mib: Math.floor(staging.usedBytes() / 2 ** 20),
    peak_mib: mibOf(most),
    kept_mib: mibOf(kept),
    images_mib: mibOf(images),
  };
  needSpace(dir, least - staging.usedBytes());
  const spare = spareBytes(dir);
  if (most - staging.usedBytes() <= spare) return { staged, warnings: [] };
  const doubt = `the copy may need up to ${mibText(most)} in ${dir}, where ${mibText(spare)} can be spared`;
  if (!shuts_down) return { staged, warnings: [`${doubt}; see --temp-dir`] };
  throw new ImportError(
    doubt,
    'a larger --temp-dir, or stop the guest yourself if its disks are mostly empty',
  );
}

/**
 * Passes the disks of an import through the image catalog under temporary names, so that they are checked
 * like any other image and reach whichever node is chosen.
 */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { addImage } from '../commands/storage/image.ts';
import { type ExitStatus, exit_status } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { submitJobs } from '../runtime/submit.ts';

/** Prefers /var/tmp, because /tmp is often in memory and too small for disk images. */
export const largeTempDir = (): string => (existsSync('/var/tmp') ? '/var/tmp' : tmpdir());

/** @param use Gets the name and the size in MiB of each image, or '' and 0 where there is no file. */
export async function withTemporaryImages(
  session: Session,
  files: readonly (string | null)[],
  { project, is_single_copy }: { readonly project?: string; readonly is_single_copy?: boolean },
  use: (images: readonly string[], sizes_mib: readonly number[]) => Promise<ExitStatus>,
): Promise<ExitStatus> {
  const prefix = `ovf-import-${randomBytes(4).toString('hex')}`;
  const images = files.map((file, at) => (file === null ? '' : `${prefix}-${at}`));
  const catalog = async () =>
    (await session.query('image', [], false)).filter(({ name }) => images.includes(String(name)));
  // One copy of the temporary image is enough. A caller of the remote API may only have a role in a project
  // (a tenant), and may then not choose the number of copies.
  const how = {
    quiet: true,
    is_temporary: true,
    ...(project !== undefined && { project }),
    ...((is_single_copy || !session.remote) && { copies: '1' }),
  };
  try {
    for (const [at, file] of files.entries()) {
      const status = file === null ? exit_status.ok : await addImage(session, images[at]!, file, how);
      if (status !== exit_status.ok) return status;
    }
    const added = await catalog();
    return await use(
      images,
      images.map((image) => Number(added.find(({ name }) => name === image)?.disk_size ?? 0)),
    );
  } finally {
    try {
      const ops = (await catalog()).map(({ name }) => ({ OP_ID: 'OP_IMAGE_REMOVE', image_name: name }));
      if (ops.length > 0) await submitJobs(session, [ops], { quiet: true });
    } catch (error) {
      // This failure must not hide whether the instance was created.
      session.terminal.err(`WARNING: remove the images ${prefix}-* later: ${(error as Error).message}\n`);
    }
  }
}

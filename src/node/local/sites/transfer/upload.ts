/**
 * Uploads the data of a recovery point, which is a backup of a replicated instance, to a paired cluster
 * (site).
 */

import type { RemoteDirectory } from '../../../../drivers/backup-store/types.ts';
import { mebibytes } from '../../../../ops/opcodes/backup/target-lookup.ts';
import { manifestName, ownBytes, parseManifest } from '../../backups/manifest.ts';
import { transferTask } from '../../backups/series.ts';
import { storeDriver } from '../../backups/stores.ts';
import type { Offer } from '../points/accept.ts';
import { savePoint } from '../points/save-point.ts';
import type { AskSite } from '../protocol.ts';
import type { Transfer } from './file-calls.ts';
import { max_resumed_outage_ms } from './outlast.ts';
import { saveAsBlocks } from './resumable.ts';
import type { Upload } from './send.ts';
import { packZeros } from './zero-runs.ts';

const stall_timeout_s = 600;

const notOffered = (): Promise<never> =>
  Promise.reject(new Error('the link between sites does not allow this'));

/**
 * Returns a directory whose reads and writes are calls to the other site. The folder argument is ignored,
 * because that site derives the folder from the transfer.
 */
function linkDirectory(ask: AskSite, site: string, transfer: Transfer, signal: AbortSignal): RemoteDirectory {
  return {
    folders: notOffered,
    files: notOffered,
    readTexts: notOffered,
    writeText: notOffered,
    remove: notOffered,
    rename: notOffered,
    space: notOffered,
    async readPiece(_folder, name, offset, length) {
      return (await ask(site, 'read', { ...transfer, name, offset, length }, signal)).bytes;
    },
    async writePiece(_folder, name, offset, bytes) {
      await ask(
        site,
        'write',
        { ...transfer, name, offset, length: bytes.length, bytes: packZeros(bytes) },
        signal,
      );
    },
    async sync(_folder, name) {
      await ask(site, 'sync', { ...transfer, name }, signal);
    },
  };
}

function methodOf({ continues }: Pick<Offer, 'continues'>, untracked: string | null): string {
  if (continues.every((index) => index === null)) return 'it is a full copy';
  return `the changes were found ${untracked === null ? 'with a bitmap' : `by comparing checksums, because ${untracked}`}`;
}

const reuseOf = (bytes: number): string =>
  bytes === 0 ? '' : `; ${mebibytes(bytes)} of it were reused from an interrupted transfer`;

export const uploadPoint: Upload = async (world, request, ctx) => {
  const { ask, site, transfer, base: base_id, urgent, stop_token, resumable, reused } = request;
  const { instance, id } = transfer;
  const opened = await ask(site, 'open', { ...transfer, blocks: resumable }, ctx.signal);
  const base = base_id === null || opened.base === null ? null : parseManifest(base_id, opened.base);
  if (typeof base === 'string')
    throw new Error(`site ${site} has sent a manifest that is not valid: ${base}`);
  const directory = linkDirectory(ask, site, transfer, ctx.signal);
  const driver = storeDriver(world.drivers);
  const { reached } = opened;
  const timeout_s = stall_timeout_s + (reached?.length ? max_resumed_outage_ms / 1000 : 0);
  const to = {
    store: driver.relay(directory),
    folder: '',
    task: (text: string) => transferTask(ctx, timeout_s, text),
  };
  const saveDisks = reached && saveAsBlocks(driver, to, { ...request, signal: ctx.signal }, reached);
  // No backup target can have a name that begins with `@`, so these bitmaps do not collide with those of
  // backups.
  const bitmaps = { series: `@${site}`, stop_token };
  const { untracked, ...increment } = await savePoint(world, to, { instance, id, base, bitmaps }, saveDisks);
  const offer: Offer = { ...increment, urgent, ...(saveDisks && { blocks: true }) };
  await directory.writePiece('', manifestName(id), 0, Buffer.from(JSON.stringify(offer)));
  await directory.sync('', manifestName(id));
  return {
    id,
    time: offer.manifest.time,
    size_bytes: ownBytes(offer.manifest),
    ...(offer.manifest.doubt && { doubt: offer.manifest.doubt }),
    live: offer.manifest.consistency !== 'stopped',
    method: methodOf(offer, untracked) + reuseOf(reused.bytes),
  };
};

/**
 * The API methods that list and extract the files in a backup. They run on the caller's node, and are not
 * jobs.
 */

import * as z from 'zod';
import * as is from '../../../config/field-schemas.ts';
import type { BackupDisk, BackupFilesDriver, FileRequest } from '../../../drivers/backup-files/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { type ApiContext, ApiFailure } from '../../base/api/api-server.ts';
import { readsGuestData } from '../../base/api/bearer.ts';
import { clusterMethod } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import { needBackup, readCatalog } from './catalog.ts';
import { disksOf } from './manifest.ts';
import { worldOf } from './methods.ts';
import { openSeries } from './series.ts';
import { storeDriver } from './stores.ts';

const notice_interval_ms = 10_000;

const params = z.object({
  /** The instance name under which the backup is stored in the target. */
  instance: is.instanceName,
  target: z.string(),
  id: z.string(),
  path: z.string().startsWith('/').max(8_000),
});
type Params = z.infer<typeof params>;

/**
 * Builds the request for the driver. The manifest is read for every request, so that a deleted backup is not
 * served from the driver's cached copy.
 */
async function requestOf(member: Member, asked: Params, ctx: ApiContext): Promise<FileRequest> {
  const { drivers, env } = member;
  const notify = (notice: string): void => ctx.event({ notice });
  let next_notice_ms = 0;
  const series = await openSeries(
    worldOf(member),
    { target: asked.target, name: asked.instance },
    {
      signal: ctx.signal,
      progress({ text, done, total }) {
        if (env.now_ms() < next_notice_ms) return;
        next_notice_ms = env.now_ms() + notice_interval_ms;
        notify(`${text}: ${Math.floor((100 * (done ?? 0)) / (total ?? 1))}%`);
      },
    },
  );
  const manifest = needBackup(await readCatalog(series), asked.id);
  const disks = disksOf(manifest).flatMap(({ role, chain, size_bytes }, index): BackupDisk[] => {
    const load: BackupDisk['load'] = (path, signal) => {
      const to = { access: { kind: 'file', path }, size_bytes, is_new: true } as const;
      const task = { ...series.task(`loading disk ${index} of backup ${asked.id}`), signal };
      return storeDriver(drivers).load(series, chain, size_bytes, to, task);
    };
    const data_bytes = Math.max(...chain.map((layer) => layer.size_bytes));
    return role ? [] : [{ index, size_bytes, data_bytes, load }];
  });
  if (disks.length === 0) throw new Error(`backup ${asked.id} has no disks`);
  return {
    key: JSON.stringify([asked.target, asked.instance, manifest.chains]),
    disks,
    path: asked.path,
    use_kvm: drivers.hypervisors.values().some((each) => each.accelerator?.()?.accel === 'kvm'),
    signal: ctx.signal,
    notify,
  };
}

function fileMethod<T>(
  act: (driver: BackupFilesDriver, request: FileRequest, ctx: ApiContext) => Promise<T>,
) {
  return clusterMethod({
    params,
    access: readsGuestData,
    async run(member, asked, ctx): Promise<T> {
      try {
        const driver = member.drivers.backup_files;
        if (driver === undefined) throw new Error('this node cannot read the files in a backup');
        return await act(driver, await requestOf(member, asked, ctx), ctx);
      } catch (error) {
        // Report every error as `unavailable` and not as `refused`. The audit trail would record the call as
        // refused, although some of the data may already have been delivered.
        const hint = error instanceof DriverError ? error.hint : '';
        throw new ApiFailure('unavailable', (error as Error).message, hint || 'skein backup browse --help');
      }
    },
  });
}

/** Both methods report their progress as `{ notice }` events. */
export const backup_file_methods = {
  'backup.browse': fileMethod((driver, request) => driver.list(request)),
  /**
   * The caller reads the data from the Unix socket that a `{ socket }` event names. The data is known to be
   * complete only when the method returns successfully.
   */
  'backup.extract': fileMethod((driver, request, ctx) =>
    driver.extract(
      request,
      (socket) => ctx.event({ socket }),
      (begins) => ctx.event({ begins }),
    ),
  ),
};

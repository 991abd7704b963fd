/**
 * A copy of a simulated host's data directory. The disks of its guests are elsewhere, and are not part of it.
 */

import { SimDisk } from './sim-disk.ts';
import type { SimHost } from './sim-host.ts';
import type { KeeperFile } from './sim-keeper.ts';
import { SimImage, SimRecords } from './stores.ts';

type Stores = Pick<SimHost, 'log_disk' | 'image' | 'journal' | 'membership'>;
type Promises = SimHost['mirrors']['promises'];

function copyStores(from: Stores, to: Stores): void {
  to.log_disk.copyFrom(from.log_disk);
  to.image.copyFrom(from.image);
  to.journal.copyFrom(from.journal);
  to.membership.copyFrom(from.membership);
}

export class DataBackup {
  readonly #stores: Stores = {
    log_disk: new SimDisk(),
    image: new SimImage(),
    journal: new SimRecords('/backup/journal'),
    membership: new SimRecords('/backup'),
  };
  readonly #keeper_file: KeeperFile;
  readonly #promises: Promises;

  constructor(host: SimHost, keeper_file: KeeperFile) {
    copyStores(host, this.#stores);
    this.#keeper_file = structuredClone(keeper_file);
    this.#promises = structuredClone(host.mirrors.promises);
  }

  restoreTo(host: SimHost, keeper_file: KeeperFile): void {
    copyStores(this.#stores, host);
    Object.assign(keeper_file, structuredClone(this.#keeper_file));
    for (const [disk, { closed }] of host.mirrors.promises)
      host.mirrors.closed_before_restore.set(disk, closed);
    host.mirrors.promises.clear();
    for (const [disk, promised] of this.#promises) host.mirrors.promises.set(disk, { ...promised });
  }
}

/**
 * Describes where the initial data of a new instance comes from. An instance has exactly one source, so
 * nothing can overwrite restored disks.
 */

import type { Disk, Instance } from '../../../../config/model.ts';
import type { Sender } from '../../backup/instance-arrival.ts';
import type { BackupSource } from '../../backup/instance-import.ts';

/** A new instance whose disks exist and are empty. */
export interface FillTarget {
  readonly instance: Pick<Instance, 'uuid' | 'name' | 'primary_node' | 'os'>;
  readonly disks: readonly Pick<Disk, 'uuid' | 'role'>[];
}

export type NewSystem =
  /**
   * The OS is installed from an OS definition, or from the image in the OS parameter `os-image`. That is
   * decided later, during planning, because an instance that was reserved in advance may name either.
   */
  | { readonly kind: 'os' }
  /**
   * No script runs. The disks get `os-image` or their entry of `disk_images` ('' for none), and otherwise
   * stay empty.
   */
  | { readonly kind: 'images'; readonly disk_images: readonly string[]; readonly files_node?: string };

export type DataSource =
  | NewSystem
  | { readonly kind: 'import'; readonly from: BackupSource; readonly compress: boolean }
  | { readonly kind: 'remote-import'; readonly sender: Sender }
  | { readonly kind: 'clone' | 'backup'; fill(target: FillTarget): Promise<void> }
  /** Each requested disk names its volume in `adopt`. */
  | { readonly kind: 'adoption' };

/**
 * Whether the source installs a new system. Every other source provides a system that is already installed.
 */
export const isNewSystem = (source: DataSource): source is NewSystem =>
  source.kind === 'os' || source.kind === 'images';

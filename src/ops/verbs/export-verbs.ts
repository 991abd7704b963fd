/**
 * The remote calls (verbs) with which jobs have a node work on exports, and on transfers between clusters.
 * They are implemented in src/node/local/exports.
 */

import type { Doubt } from '../../config/copies/doubt-marks.ts';
import type { DiskRole } from '../../config/disks/state-disks.ts';
import type { SavedMachine } from '../../config/instances/machine/schemas.ts';
import type { Params } from '../../config/model.ts';
import { verb } from './verb.ts';

/**
 * The data that the source cluster provides for moving an instance to another cluster. Each part is signed
 * with the secret that both clusters share.
 */
export interface ExportOffer {
  readonly handshake: readonly unknown[];
  readonly x509_key_name: readonly unknown[];
  readonly x509_ca: string;
}

/** The answer of the destination cluster: the host, port, magic value and signature for each disk. */
export interface ImportOffer {
  readonly disks: readonly (readonly unknown[])[];
  readonly x509_ca: string;
}

/** What the source knows when a transfer has ended. src/drivers/transfer/types.ts explains the kinds. */
type Delivery =
  | { readonly kind: 'committed' | 'received' | 'closed' }
  | { readonly kind: 'failed' | 'unanswered'; readonly text: string };

export interface ExportTarget {
  readonly x509_key_name: readonly unknown[];
  readonly destination_x509_ca: string;
  readonly disks: readonly (readonly unknown[])[];
}

/** An instance's settings as they are stored in a backup. */
export interface InstanceBackup {
  /** The format version. It is 2 if the backup has dumps from an OS export script. */
  readonly version: 1 | 2;
  /** Warnings about Ganeti settings that were left out. They are not stored in the backup. */
  readonly warnings?: readonly string[];
  /** The backup's paths on the node that describes it. They are not stored in the backup. */
  readonly files?: { readonly dir: string; readonly images: readonly string[] };
  /** Set in an export that was read from a doubtful replica. Earlier releases ignore it. */
  readonly doubt?: Doubt;
  readonly name: string;
  /** Seconds since 1970. */
  readonly time: number;
  readonly disk_template: string;
  readonly os: string;
  readonly hypervisor: string;
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /**
   * The private OS parameters, encrypted for the cluster that created the backup. Undefined if there are
   * none.
   */
  readonly osparams_private?: Params;
  readonly tags: readonly string[];
  readonly description?: string;
  /** What its guest saw. Release 0.3.0 and older neither write nor read it. */
  readonly machine?: SavedMachine;
  /** In each NIC, `network` is the name of the network. */
  readonly nics: readonly {
    readonly name: string | null;
    readonly mac: string;
    readonly ips: readonly string[];
    readonly network: string | null;
    readonly nicparams: Params;
  }[];
  /** In each disk, `uuid` identifies the disk's image in the backup. */
  readonly disks: readonly {
    readonly uuid: string;
    readonly size: number;
    readonly params?: Params;
    /** The name of the disk's pool, if that is a named one. Releases up to 0.2.0 ignore it. */
    readonly pool?: string;
    readonly role?: DiskRole;
    readonly mode: 'rw' | 'ro';
    readonly name: string | null;
    /** The size of the export script's output. Absent for a raw image. */
    readonly dump_bytes?: number;
    /**
     * The disk's dump file on the node that describes the backup. This is not stored in the backup. Undefined
     * below feature level 3.
     */
    readonly dump?: { readonly path: string; readonly size_bytes: number; readonly by_script: boolean };
  }[];
}

export const export_verbs = {
  /** Writes a backup of an instance whose guest does not run, from the disks of the node `from`. */
  'backup.write': verb<{ instance: string; from: string; compress?: boolean }, { copied_bytes: number }>({
    lease: false,
    abortable: true,
  }),
  /** Removes what an unfinished export has left on this node. */
  'export.discard': verb<{ name: string }>({ lease: false }),
  /**
   * Sends the disks of an instance of this node, whether it is running or not, to an unfinished export on the
   * node `to`.
   */
  'export.send': verb<
    {
      instance: string;
      to: string;
      name: string;
      by_script: boolean;
      compress: boolean;
      /**
       * If not null, the guest was started paused, under this value of the instance's ownership counter
       * (epoch). It is resumed as soon as the export's point in time has been captured.
       */
      paused_epoch: number | null;
    },
    {
      time: number;
      consistency: 'stopped' | 'frozen' | 'crash';
      dump_bytes: readonly number[];
      copied_bytes: number;
      doubt?: Doubt;
    }
  >({ lease: true, abortable: true }),
  /**
   * Writes the description of the disks that `export.send` has sent here, and replaces the previous export
   * with the new one. One with a `doubt` replaces a good one only with `replace_good`.
   */
  'export.complete': verb<
    {
      instance: string;
      name: string;
      time: number;
      by_script: boolean;
      dump_bytes: readonly number[];
      doubt?: Doubt;
      replace_good?: true;
    },
    { dir: string }
  >({ lease: false }),
  /**
   * Fills a new disk of this node from a dump on the node `from`. `os` names the OS definition with the
   * import script, and is null for a raw image.
   */
  'export.restore': verb<{
    disk: string;
    from: string;
    path: string;
    size_bytes: number;
    os: string | null;
    compress: boolean;
  }>({ lease: true, writes: true, abortable: true }),
  /**
   * Returns the instance settings in an export on this node, or null if there is no such export. The
   * directory `path` is tried first.
   */
  'backup.describe': verb<{ name: string; path?: string }, InstanceBackup | null>({
    lease: false,
    read_only: true,
  }),
  /**
   * Fills a disk of this node from the image `image` of the backup `name` on the node `from`. `image_mib` is
   * the image's size, and is only given if the disk is larger.
   */
  'backup.restore': verb<
    { disk: string; from: string; name: string; image: string; image_mib?: number; compress?: boolean },
    { copied_bytes: number }
  >({ lease: true, writes: true, abortable: true }),
  'backup.remove': verb<{ name: string }, { was_there: boolean }>({ lease: false }),
  /**
   * Creates a key on the instance's node for sending its disks to another cluster. The result has Ganeti's
   * format. `note` becomes the comment of the key's certificate.
   */
  'transfer.prepare': verb<{ note?: string }, ExportOffer>({ lease: false }),
  /** Fails if it is already clear that the disks cannot be sent to this destination. */
  'transfer.check': verb<ExportTarget>({ lease: false, read_only: true }),
  /**
   * Sends the disks of an instance whose guest is not running. It finishes when the other cluster has them.
   * With `hold_end`, it leaves the last piece to `transfer.finish` and returns `held`. Release 0.3.0 ignores
   * that argument.
   */
  'transfer.send': verb<
    ExportTarget & { instance: string; compress: boolean; hold_end?: true },
    'held' | null
  >({
    lease: true,
    writes: true,
    abortable: true,
  }),
  /** Sends the last piece, and waits for the answer of the other cluster. */
  'transfer.finish': verb<Pick<ExportTarget, 'x509_key_name'> & { instance: string }, Delivery>({
    lease: false,
  }),
  /** Opens a port for each disk of an instance that comes from another cluster. */
  'transfer.listen': verb<
    {
      instance: string;
      disks: number;
      /** The instance's OS in the source cluster. */
      os: string;
      source_handshake: readonly unknown[];
      source_x509_ca: string;
      timeout_ms: number;
    },
    ImportOffer & { from_ganeti?: true }
  >({ lease: false }),
  /**
   * Writes the data that arrives on the ports of `transfer.listen` to the instance's new disks. Afterwards
   * they may be larger than configured. With `hold_receipt`, it leaves the receipt to `transfer.confirm` and
   * returns `held`. With `report_unsent`, it returns the error as `unsent` if the source has certainly not
   * sent everything. Release 0.3.0 ignores both.
   */
  'transfer.receive': verb<
    { instance: string; compress: boolean; hold_receipt?: true; report_unsent?: true },
    { sizes_mib: readonly number[]; held?: true; unsent?: string }
  >({
    lease: true,
    writes: true,
    abortable: true,
  }),
  /**
   * Promises the source that this cluster keeps the instance. Its step must be past the point of no return.
   */
  'transfer.confirm': verb<{ instance: string }, { is_sent: boolean }>({ lease: false }),
  'transfer.close': verb<{ instance: string }>({ lease: false }),
};

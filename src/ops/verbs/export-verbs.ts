/**
 * The verbs on exports, and on transfers between clusters. They are implemented in src/node/local/exports.
 */

import type { DiskRole } from '../../config/disks/state-disks.ts';
import type { Params } from '../../config/model.ts';
import { verb } from './verb.ts';

/**
 * What a cluster tells of an instance that is to leave it, each part signed with the secret that both have.
 */
export interface ExportOffer {
  readonly handshake: readonly unknown[];
  readonly x509_key_name: readonly unknown[];
  readonly x509_ca: string;
}

/** What the other cluster tells: host, port, magic and signature for each disk. */
export interface ImportOffer {
  readonly disks: readonly (readonly unknown[])[];
  readonly x509_ca: string;
}

export interface ExportTarget {
  readonly x509_key_name: readonly unknown[];
  readonly destination_x509_ca: string;
  readonly disks: readonly (readonly unknown[])[];
}

/** An instance as a backup has it. */
export interface InstanceBackup {
  /** 2 if it has dumps from an export script. */
  readonly version: 1 | 2;
  /** Not stored: which settings of Ganeti's are left out. */
  readonly warnings?: readonly string[];
  /** Not stored: where it is on the node that describes it. */
  readonly files?: { readonly dir: string; readonly images: readonly string[] };
  readonly name: string;
  /** Seconds since 1970. */
  readonly time: number;
  readonly disk_template: string;
  readonly os: string;
  readonly hypervisor: string;
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /** Sealed for the cluster that it was made in. Absent: none. */
  readonly osparams_private?: Params;
  readonly tags: readonly string[];
  readonly description?: string;
  /** `network`: its name. */
  readonly nics: readonly {
    readonly name: string | null;
    readonly mac: string;
    readonly ips: readonly string[];
    readonly network: string | null;
    readonly nicparams: Params;
  }[];
  /** `uuid`: that of its image. */
  readonly disks: readonly {
    readonly uuid: string;
    readonly size: number;
    readonly params?: Params;
    readonly role?: DiskRole;
    readonly mode: 'rw' | 'ro';
    readonly name: string | null;
    /** The size of the export script's output. Absent for a raw image. */
    readonly dump_bytes?: number;
    /** Not stored: its file on the node that describes it. Absent below feature level 3. */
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
       * Its guest was started paused under this epoch, and runs as soon as the instant of the export is
       * fixed.
       */
      paused_epoch: number | null;
    },
    {
      time: number;
      consistency: 'stopped' | 'frozen' | 'crash';
      dump_bytes: readonly number[];
      copied_bytes: number;
    }
  >({ lease: true, abortable: true }),
  /** Describes what `export.send` has sent here, and puts it in the place of the former export. */
  'export.complete': verb<
    { instance: string; name: string; time: number; by_script: boolean; dump_bytes: readonly number[] },
    { dir: string }
  >({ lease: false }),
  /**
   * Fills a new disk of this node from a dump on the node `from`. `os` has the import script; it is null for
   * a raw image.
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
   * What an export on this node says of its instance; null if there is none. The directory `path` is tried
   * first.
   */
  'backup.describe': verb<{ name: string; path?: string }, InstanceBackup | null>({
    lease: false,
    read_only: true,
  }),
  /**
   * Fills a disk of this node from an image, `image`, of the backup `name` that the node `from` has.
   * `image_mib`: where the disk is larger.
   */
  'backup.restore': verb<
    { disk: string; from: string; name: string; image: string; image_mib?: number; compress?: boolean },
    { copied_bytes: number }
  >({ lease: true, writes: true, abortable: true }),
  'backup.remove': verb<{ name: string }, { was_there: boolean }>({ lease: false }),
  /** Makes a key on the instance's node by which its disks go to another cluster; the answer is Ganeti's. */
  'transfer.prepare': verb<Record<string, never>, ExportOffer>({ lease: false }),
  /** Fails when its disks cannot go there, as far as that is known before they do. */
  'transfer.check': verb<ExportTarget>({ lease: false, read_only: true }),
  /** Sends the disks of an instance whose guest does not run. Done when the other cluster has them. */
  'transfer.send': verb<ExportTarget & { instance: string; compress: boolean }>({
    lease: true,
    writes: true,
    abortable: true,
  }),
  /** Opens a port for each disk of an instance that comes from another cluster. */
  'transfer.listen': verb<
    {
      instance: string;
      disks: number;
      /** What it is there. */
      os: string;
      source_handshake: readonly unknown[];
      source_x509_ca: string;
      timeout_ms: number;
    },
    ImportOffer
  >({ lease: false }),
  /**
   * Fills the instance's new disks with what comes there. They may be larger then than the configuration
   * says.
   */
  'transfer.receive': verb<{ instance: string; compress: boolean }, { sizes_mib: readonly number[] }>({
    lease: true,
    writes: true,
    abortable: true,
  }),
  'transfer.close': verb<{ instance: string }>({ lease: false }),
};

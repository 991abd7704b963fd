/**
 * Defines the file names of a backup, and the manifest that describes the backup. A backup is complete when
 * its manifest exists. A manifest lists every file that a restore needs, so it depends on no other manifest.
 * A manifest that is read from a backup target is untrusted input. This file does no I/O.
 */

import { hash } from 'node:crypto';
import * as z from 'zod';
import { doubtKind } from '../../../config/copies/doubt-marks.ts';
import { disk_roles } from '../../../config/disks/state-disks.ts';
import * as is from '../../../config/field-schemas.ts';
import { osParams, privateOsParams } from '../../../config/instances/cloud-init-values.ts';
import { storedMachine } from '../../../config/instances/machine/schemas.ts';
import { type GuestSettings, guest_settings } from '../../../config/sites/guest-settings.ts';
import { file_suffixes } from '../../../drivers/backup-store/encoding/types.ts';
import type { Layer, Verification } from '../../../drivers/backup-store/types.ts';
import { max_backup_disk_mib } from '../../../ops/verbs/backup-verbs.ts';
import type { InstanceBackup } from '../../../ops/verbs/export-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { position } from './order.ts';

/**
 * The limit on incremental backups in a chain. A longer chain would make restores slow, and one damaged file
 * would ruin many backups.
 */
export const max_incrementals = 30;
export const max_manifest_bytes = 1 << 20;

const file_name = /^(\d{8}T\d{6}Z-[0-9a-f]{6})\.(.+)$/;

/** Formats a time like `20260301T021500Z`. Every backup ID begins with such a time stamp. */
export const timeStamp = (time_s: number): string =>
  new Date(time_s * 1000).toISOString().replace(/[-:]|\.\d+/g, '');

export const timeOfId = (id: string): number =>
  Date.parse(id.replace(/^(....)(..)(..)T(..)(..)(..)Z.*/, '$1-$2-$3T$4:$5:$6Z')) / 1000 || 0;

export const newBackupId = (time_s: number, uuid: string): string =>
  `${timeStamp(time_s)}-${uuid.slice(0, 6)}`;
export const manifestName = (id: string): string => `${id}.json`;
export const verificationName = (id: string): string => `${id}.verified.json`;
export const diskFileName = (id: string, index: number): string => `${id}.disk${index}.qcow2`;

/** Returns the ID of the backup that wrote a file, or undefined if Skein did not write the file. */
export function idOfFile(name: string): string | undefined {
  const [, id, rest = ''] = file_name.exec(name) ?? [];
  return /^((verified\.)?json(\.new)?|disk\d+\.qcow2((\.\d+)?\.sums)?)$/.test(rest) ? id : undefined;
}

const label = z.nullable(is.name);
const settings = z.object({
  version: z.literal(1),
  name: is.instanceName,
  time: is.time,
  disk_template: is.name,
  os: is.text,
  hypervisor: is.name,
  hvparams: is.params,
  beparams: is.params,
  osparams: osParams,
  osparams_private: z.exactOptional(privateOsParams),
  tags: is.tags,
  description: z.exactOptional(is.text),
  machine: z.exactOptional(storedMachine),
  nics: z
    .array(
      z.object({
        name: label,
        mac: is.name,
        ips: z.array(is.ip).max(16),
        network: label,
        nicparams: is.params,
      }),
    )
    .max(64),
  disks: z
    .array(
      z.object({
        uuid: is.id,
        size: is.ordinal.max(max_backup_disk_mib),
        params: z.exactOptional(is.params),
        pool: z.exactOptional(is.name),
        role: z.exactOptional(z.enum(disk_roles)),
        mode: z.enum(['rw', 'ro']),
        name: label,
      }),
    )
    .max(64),
}) satisfies z.ZodType<InstanceBackup>;

const sum = z.string().regex(/^[0-9a-f]{64}$/);
const hashedFile = (suffix: string) =>
  z.object({
    name: z.string().refine((name) => name.endsWith(suffix) && idOfFile(name) !== undefined),
    size_bytes: is.count,
    sha256: sum,
  });

/**
 * One qcow2 file in a disk's chain. Earlier releases ignore `checksums`, and do not touch the checksum files.
 */
const layer = hashedFile('.qcow2')
  .extend({
    sha256: z.exactOptional(sum),
    blocks_sha256: z.exactOptional(sum),
    checksums: z.exactOptional(hashedFile('.sums')),
    disk_bytes: z.exactOptional(is.ordinal.max(max_backup_disk_mib * bytes_per_mib)),
    stored: z.exactOptional(z.object({ suffix: z.enum(file_suffixes), size_bytes: is.count })),
  })
  .refine(
    (file) => (file.sha256 === undefined) !== (file.blocks_sha256 === undefined),
    'expected either sha256 or blocks_sha256',
  );

const manifest = z
  .object({
    /**
     * Releases that know only format 1 list a backup of format 2 as broken, and then remove no disk files
     * from its folder. Hiding it from them would let them prune the files of format 1 that it builds on.
     */
    format: z.enum(['skein-backup-1', 'skein-backup-2']),
    id: is.id,
    time: is.time,
    /**
     * The backup's position among the backups of its folder, and the Raft log index at which its cluster
     * created it. Earlier releases ignore both fields.
     */
    position: z.exactOptional(position),
    log_index: z.exactOptional(is.count),
    /** Why this is a full backup. Null if the backup is incremental. */
    full_reason: z.nullable(is.text),
    consistency: z.enum(['stopped', 'frozen', 'crash']),
    /** Why the replica that was read was doubtful, or null. Earlier releases neither write nor read it. */
    doubt: z.exactOptional(z.nullable(doubtKind)),
    cluster_uuid: is.id,
    instance_uuid: is.id,
    original_uuid: z.exactOptional(is.id),
    /** The UUID of the instance's project. Earlier releases ignore it. */
    project: z.exactOptional(is.id),
    /**
     * `pending_disks` has the UUIDs of configured disks that the running guest did not have yet, and that the
     * backup therefore lacks. `inherited_params` names, for each disk, the parameters that a restore should
     * inherit again. See also the type `StoredBackup`.
     */
    pending_disks: z.exactOptional(z.array(is.id).max(64)),
    inherited_params: z.exactOptional(z.array(z.array(is.name).max(64)).max(64)),
    instance: settings,
    guest: z.exactOptional(guest_settings),
    /** For each of the instance's disks, its files from the full backup to this one. */
    chains: z.array(z.array(layer).min(1).max(1_000)),
  })
  .refine(
    ({ instance, chains }) => chains.length === instance.disks.length,
    'expected one chain for each disk',
  )
  .refine(
    ({ format, chains }) =>
      format !== 'skein-backup-1' || chains.flat().every((file) => file.sha256 !== undefined),
    'expected the sha256 of each file',
  );

export type Manifest = Omit<z.infer<typeof manifest>, 'instance' | 'guest'> & {
  readonly instance: InstanceBackup;
  readonly guest?: GuestSettings;
};

const verification = z.object({ time: is.time, booted: z.boolean(), error: z.nullable(is.text) });

export function parsed<T>(schema: z.ZodType<T>, text: string): T | string {
  try {
    const result = schema.safeParse(JSON.parse(text.replace(/^\uFEFF/, '')));
    if (result.success) return result.data;
    const [{ path, message }] = result.error.issues as [z.core.$ZodIssue];
    return [path.join('.'), message].filter(Boolean).join(': ').slice(0, 200);
  } catch {
    return 'it is not JSON';
  }
}

/** Inserts the checksum of a manifest's lines as its second line, so that damage to the settings is found. */
const withOwnSum = (lines: readonly string[]): string =>
  lines.toSpliced(1, 0, `  "manifest_sha256": "${hash('sha256', lines.join('\n'))}",`).join('\n');

/** Returns the contents of a manifest's file. */
export function manifestText(described: Manifest): string {
  const text = `${JSON.stringify(described, null, 2)}\n`;
  return described.format === 'skein-backup-1' ? text : withOwnSum(text.split('\n'));
}

/** Returns the manifest, or a string that says why it is invalid. */
export function parseManifest(id: string, text: string): Manifest | string {
  const found = parsed(manifest, text);
  if (typeof found === 'string') return found;
  if (found.format !== 'skein-backup-1' && text !== withOwnSum(text.split('\n').toSpliced(1, 1)))
    return 'its SHA-256 checksum is wrong';
  return found.id === id ? found : 'it describes another backup';
}

export function parseVerification(text: string): Verification | null {
  const found = parsed(verification, text);
  return typeof found === 'string' ? null : found;
}

/** Returns each disk of the backup with its size in bytes and its chain of files. */
export const disksOf = ({ instance, chains }: Manifest) =>
  instance.disks.map((disk, at) => ({ ...disk, size_bytes: disk.size * bytes_per_mib, chain: chains[at]! }));

export const storedBytes = (file: Layer): number => (file.stored ?? file).size_bytes;

/**
 * Returns the stored size of the disk files that this backup wrote itself, without those of earlier backups.
 */
export const ownBytes = ({ chains }: Manifest): number =>
  chains.reduce((sum, chain) => sum + storedBytes(chain.at(-1)!), 0);

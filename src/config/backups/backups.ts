/**
 * Defines backup targets (the directories and S3 buckets that hold backups) and the recorded results of the
 * latest backups. The list of existing backups is not in the replicated state. It is kept on the target
 * itself, so that it can be read without this cluster.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { checkDirectory, type Verdict } from '../validate.ts';

export const backup_target_kinds = ['local', 'shared', 's3'] as const;
export type BackupTargetKind = (typeof backup_target_kinds)[number];

/** Checks the name of a backup target. The name also becomes part of the names of QEMU's dirty bitmaps. */
export function checkTargetName(text: string): Verdict {
  if (/^[A-Za-z0-9][\w-]{0,62}$/.test(text)) return null;
  return `invalid target name ${JSON.stringify(text.slice(0, 100))}: expected at most 63 letters, digits, _ and -, beginning with a letter or digit`;
}

const s3_url = /^https?:\/\/([\w.-]+|\[[\da-fA-F:]+\])(:\d{1,5})?\/[a-z0-9][a-z0-9.-]{1,62}(\/\w[\w.-]*)*$/;

/**
 * Whether an S3 URL has the bucket in its host name, which needs feature level 4. The path of such a URL has
 * no bucket, so a prefix is written after two slashes.
 */
export const hasBucketInHost = (location: string): boolean =>
  /^https?:\/\/[a-z0-9][a-z0-9-]{2,62}(\.[\w-]+)*\.[a-zA-Z][\w-]*(:\d{1,5})?(\/(\/\w[\w.-]*)+)?$/.test(
    location,
  );

export function checkTargetLocation(kind: BackupTargetKind, location: string): Verdict {
  if (kind !== 's3') return location === '' ? 'the directory must not be empty' : checkDirectory(location);
  // The error message does not quote the URL, because it may contain a password.
  return s3_url.test(location) || hasBucketInHost(location)
    ? null
    : 'invalid S3 URL: expected http(s)://HOST[:PORT]/BUCKET[/PREFIX] or http(s)://BUCKET.HOST[:PORT][//PREFIX], without credentials or a trailing slash';
}

export const backupTarget = z.strictObject({
  name: z.string().refine((name) => checkTargetName(name) === null),
  /** `local`: a directory of one node. `shared`: a directory that is the same on all nodes. */
  kind: z.enum(backup_target_kinds),
  /** The directory, or the URL of the bucket. */
  location: is.text,
  /** The uuid of the node that has a `local` directory. */
  node: z.nullable(is.id),
  /** The credentials of an S3 target. `secret_key` is stored encrypted. */
  s3: z.exactOptional(
    z.strictObject({ region: is.name, access_key: is.name, secret_key: z.string().max(limits.sealed_chars) }),
  ),
  /**
   * The private key ("identity") for encryption in the age format, itself stored encrypted. Once set, it is
   * never changed or removed.
   */
  encryption_key: z.exactOptional(z.string().max(limits.sealed_chars)),
  compress: z.exactOptional(z.boolean()),
  /** The format of new backups. The default is 1, which is not stored. */
  format: z.exactOptional(z.literal([1, 2])),
  /** A transfer fails when it has made no progress for this long. */
  timeout_s: is.ordinal,
});

export const backupTargetChanges = backupTarget.pick({
  s3: true,
  timeout_s: true,
  encryption_key: true,
  compress: true,
  format: true,
});

/**
 * Whether the target may hold encrypted or compressed files, which need feature level 4. This stays true
 * after compression is turned off again.
 */
export const usesEncoding = (target: Pick<BackupTarget, 'encryption_key' | 'compress'>): boolean =>
  (target.encryption_key ?? target.compress) !== undefined;

type Place = Pick<BackupTarget, 'name' | 'kind' | 'location' | 'node'>;

function isSameLocation(a: Place, b: Place): boolean {
  if (a.kind === 's3' || b.kind === 's3')
    return a.kind === b.kind && s3Address(a.location) === s3Address(b.location);
  return a.location === b.location && (a.node === null || b.node === null || a.node === b.node);
}

/**
 * Normalizes an S3 URL, so that the result is the same whether the bucket is in the host name or in the path.
 */
function s3Address(url: string): string {
  const path_style = hasBucketInHost(url) ? url.replace(/\/\/([^.]+)\.([^/]+)\/?/, '//$2/$1') : url;
  return path_style.replace(
    /^https?:\/\/([^/]*?)(?::80|:443)?\//,
    (_all, host: string) => `${host.toLowerCase()}/`,
  );
}

/** The names of the other targets with the same location. Earlier releases accepted such duplicates. */
export function duplicatesOf(target: Place, all: readonly Place[]): readonly string[] {
  return all.flatMap((other) =>
    other.name !== target.name && isSameLocation(target, other) ? other.name : [],
  );
}

export const duplicateWarning = (name: string, duplicate: string): string =>
  `the backup targets ${name} and ${duplicate} have the same location, so their backups are not pruned; remove one with skein backup target remove, which keeps the files`;

export const duplicateRefusal = (duplicate: string): string =>
  `the backup target ${duplicate} already has this location; use another directory or prefix, or change its key with skein backup target modify`;

export const backupSuccess = z.strictObject({
  time: is.time,
  job: is.jobId,
  id: is.id,
  kind: z.enum(['full', 'incremental']),
  size_bytes: is.count,
});

export interface BackupTarget extends Readonly<z.infer<typeof backupTarget>> {
  /**
   * Set while the target's schedules also back up the cluster's configuration. `since` is the time of the
   * last success or, before the first one, the time when this was enabled.
   */
  readonly config_backup?: { readonly since: number; readonly failure: BackupStatus['failure'] };
  readonly ctime: number;
}

/** The last success and the last failure of an instance's backups to one target. Times are in seconds. */
export interface BackupStatus {
  /** The UUID of the instance. */
  readonly instance: string;
  readonly target: string;
  readonly success: Readonly<z.infer<typeof backupSuccess>> | null;
  readonly failure: { readonly time: number; readonly job: number; readonly error: string } | null;
  /**
   * Whether the success or the failure came last. Their times cannot settle this, because they may come from
   * the clocks of different hosts.
   */
  readonly last: 'success' | 'failure';
}

export const backupStatusKey = (instance_uuid: string, target: string): string =>
  `${instance_uuid}/${target}`;

export const lastBackupFailed = ({ last }: BackupStatus): boolean => last === 'failure';

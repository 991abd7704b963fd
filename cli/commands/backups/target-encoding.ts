/**
 * The options that turn on encryption and compression for a backup target, which is a directory or an S3
 * bucket that stores backups.
 */

import type { Command } from 'commander';
import { age_key_expected, parseAgeKey } from '../../../src/text/age-key.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { usageError } from '../../runtime/exit-status.ts';

export interface EncodingOptions {
  readonly encryptionKeyFile?: string;
  readonly keySaved?: boolean;
  readonly compress?: boolean;
}

export const addEncodingOptions = (command: Command): Command =>
  command
    .option(
      '--encryption-key-file <file>',
      'encrypt backups with this key from age-keygen, or - for standard input',
    )
    .option('--key-saved', 'confirm that you keep a copy of the encryption key outside the cluster')
    .option('--compress', 'compress new backups with zstd');

export function readEncryptionKey(path: string): string {
  try {
    const key = parseAgeKey(readTextFileSync(path === '-' ? 0 : path, input_limits.small_file));
    if (key === null) throw new Error(age_key_expected);
    return key;
  } catch (error) {
    throw usageError(
      `--encryption-key-file ${path}: ${(error as Error).message}`,
      'the saved key of the target, or age-keygen -o FILE for a new one',
    );
  }
}

export function encodingParams({ encryptionKeyFile, keySaved, compress }: EncodingOptions): object {
  const params = compress === undefined ? {} : { compress };
  if (encryptionKeyFile === undefined) {
    if (keySaved) throw usageError('--key-saved needs a key', '--encryption-key-file FILE');
    return params;
  }
  const encryption_key_secret = readEncryptionKey(encryptionKeyFile);
  if (keySaved) return { ...params, encryption_key_secret, key_saved: true };
  throw usageError(
    'nobody can restore these backups without the key, and Skein never shows it again',
    'the same command with --key-saved, after you have saved the key outside the cluster',
  );
}

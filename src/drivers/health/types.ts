/** The driver interface for host health checks. */

import type { RealPlace } from '../storage/mount-info.ts';
import type { DirectoryQuota } from '../storage/types.ts';

/** A definite fault of a host. */
export interface HealthProblem {
  /**
   * Identifies the faulty component or the check, such as `disk /dev/sda`. It stays the same for as long as
   * the problem lasts.
   */
  readonly source: string;
  readonly text: string;
}

/** Why a storage directory does not work. `text` follows the directory's name in a sentence. */
export interface StorageProblem {
  readonly kind: 'missing' | 'hangs' | 'fails';
  readonly text: string;
}

/** The name prefix of the files that test a storage directory. */
export const probe_file_prefix = '.skein-probe-';

export interface StorageProbe {
  /** Deletes a test file below this directory. It refuses any other file. */
  removeTestFile?(directory: string, path: string): Promise<void>;
  /**
   * Writes and syncs a small file in the directory. Resolves with the problem, or with null if the write
   * worked. It ends within 30 s, and never rejects.
   */
  problemOf(directory: string): Promise<StorageProblem | null>;
  /**
   * Creates a marker file with a unique name in the directory, and keeps it while `use` runs. Another host
   * can look for it to check that the directory is shared.
   */
  withMarker<T>(directory: string, use: (name: string) => Promise<T>): Promise<T>;
  hasMarker(directory: string, name: string): Promise<boolean>;
  /** Follows links and mounts. The end of the path need not exist. */
  locate(directory: string): Promise<RealPlace>;
  /** Finds a quota that leaves the directory less free space than its file system has. */
  quotaOf?(directory: string): Promise<DirectoryQuota | undefined>;
  /** Has systemd mount these directories before the service starts, and unmount them after it has stopped. */
  keepMounted?(directories: readonly string[]): Promise<void>;
}

export interface HealthDriver {
  /**
   * Checks this host and resolves with its problems. It ends in bounded time, and never rejects.
   * @param directories The directories whose file systems must be writable.
   */
  look(node: string, directories: readonly string[]): Promise<readonly HealthProblem[]>;
}

/** The driver interface for host health checks. */

/** Something that is certainly wrong with a host. */
export interface HealthProblem {
  /** What said so; the same for as long as it is the same thing. */
  readonly source: string;
  readonly text: string;
}

/** Why a storage directory does not work. `text` follows the directory's name in a sentence. */
export interface StorageProblem {
  readonly kind: 'missing' | 'hangs' | 'fails';
  readonly text: string;
}

/** How the names of the files begin that test a storage directory. */
export const probe_file_prefix = '.skein-probe-';

export interface StorageProbe {
  /** Writes and syncs a small file there. null: that worked. Ends within 30 s, and never rejects. */
  problemOf(directory: string): Promise<StorageProblem | null>;
  /** Keeps a file with a new name in the directory while `use` runs, for another host to look for. */
  withMarker<T>(directory: string, use: (name: string) => Promise<T>): Promise<T>;
  hasMarker(directory: string, name: string): Promise<boolean>;
}

export interface HealthDriver {
  /**
   * What is wrong with this host. Ends in bounded time, and never rejects.
   * @param directories whose file systems it needs
   */
  look(node: string, directories: readonly string[]): Promise<readonly HealthProblem[]>;
}

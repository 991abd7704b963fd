/**
 * The driver interface for reading single files in a backup. Names and paths are escaped as guest-names.ts
 * describes.
 */

export interface FileEntry {
  readonly name: string;
  /**
   * `file`, `directory`, `link`, `special` or `unreadable`. At the top level, the type of the file system.
   */
  readonly type: string;
  readonly size_bytes: number | null;
  /** In seconds since 1970. */
  readonly mtime: number | null;
}

export interface Extracted {
  readonly format: 'file' | 'tar';
  readonly size_bytes: number;
}

/**
 * The information that is available before the first byte is extracted. The size of a tar archive is not
 * known then, and is null.
 */
export interface Announced {
  readonly format: Extracted['format'];
  readonly size_bytes: number | null;
}

export interface BackupDisk {
  /** Its position in the instance. */
  readonly index: number;
  readonly size_bytes: number;
  /** An estimate of the space that its data needs. */
  readonly data_bytes: number;
  /** Writes the disk to an empty raw file, and rejects unless its checksums are right. */
  load(path: string, signal: AbortSignal): Promise<void>;
}

export interface FileRequest {
  /** Requests with the same key share one loaded copy. */
  readonly key: string;
  readonly disks: readonly BackupDisk[];
  /** The path in the backup. Its first component names a file system. */
  readonly path: string;
  readonly use_kvm: boolean;
  readonly signal: AbortSignal;
  notify(text: string): void;
}

export interface BackupFilesDriver {
  list(request: FileRequest): Promise<readonly FileEntry[]>;
  /** @param offer gets the path of a Unix socket, whose first client receives the data */
  extract(
    request: FileRequest,
    offer: (socket: string) => void,
    announce?: (what: Announced) => void,
  ): Promise<Extracted>;
}

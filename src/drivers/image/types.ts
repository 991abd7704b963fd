/**
 * The driver interface for disk images: reading them in any format, this host's cache of the catalog, and
 * cloud-init volumes.
 */

import type { Image } from '../../config/model.ts';
import type { Reader } from '../storage/copy/reader.ts';
import type { WriteFence } from '../storage/types.ts';
import type { UploadStore } from './upload-store.ts';

/** A part of a file. */
export interface ImagePiece {
  readonly offset: number;
  readonly bytes: Buffer;
  /** The size of the whole file, or null if that is not known before its end. */
  readonly size_bytes: number | null;
}

export interface ImageTask {
  /**
   * The disk quota that the image's project has left, in bytes. An image that is larger when it is unpacked
   * is refused.
   */
  readonly max_bytes?: number;
  /** If true, QEMU copies a raw file too. That is faster, but fills the holes of some volumes with zeros. */
  readonly prefers_speed?: boolean;
  readonly signal: AbortSignal;
  /** @param total_bytes null if it is not known */
  progress(text: string, done_bytes: number, total_bytes: number | null): void;
}

/** The format, checksum and sizes that were determined for an image file. */
export type ImageFacts = Pick<Image, 'format' | 'sha256' | 'file_bytes' | 'disk_bytes'>;

/** An active volume that an image is written to. */
export interface ImageTarget {
  /** A path or a URI. */
  readonly path: string;
  readonly size_mib: number;
  /**
   * Registers the writing process for fencing, which stops its writes if this host may no longer write to the
   * volume. It is present if another host can take the volume over.
   */
  readonly admit?: WriteFence['admit'];
  /** Runs when the volume is open on this host, before it is written. */
  readonly opened?: () => Promise<void>;
}

/** An image that has passed all checks that are possible before it is written. */
export type OpenImage =
  | { readonly kind: 'stream'; readonly pieces: AsyncIterable<ImagePiece> }
  /** An image file that `writeTo` converts onto a volume. The caller syncs the volume afterwards. */
  | ({ readonly kind: 'file'; writeTo(target: ImageTarget): Promise<void> } & ReadableImage)
  /** A raw file, which needs no conversion. */
  | ({ readonly kind: 'raw' } & ReadableImage);

export interface ReadableImage {
  readonly disk_bytes: number;
  /** Runs `use` with a reader of the disk's raw content. */
  read<T>(use: (from: Reader) => Promise<T>): Promise<T>;
}

/** The files of catalog images on this host. A file that is present is complete and was verified. */
export interface ImageCache {
  pathOf(uuid: string): string;
  has(uuid: string): Promise<boolean>;
  /**
   * Copies a file or downloads a URL, unpacks it and checks it. A call that is repeated continues the
   * download.
   * @param checksum `ALGORITHM:HEX` of the source as it is published, or null
   */
  add(uuid: string, source: string, checksum: string | null, task: ImageTask): Promise<ImageFacts>;
  /** Copies the file from another host, and continues where an earlier copy has ended. */
  copy(
    image: Image,
    read: (offset: number, length: number) => Promise<Uint8Array>,
    task: ImageTask,
  ): Promise<void>;
  read(uuid: string, offset: number, length: number): Promise<Uint8Array>;
  /** Removes the files, complete or not, of all images whose UUIDs `isWanted` rejects. */
  keepOnly(isWanted: (uuid: string) => boolean): Promise<void>;
}

export interface ImageDriver {
  /** It holds the cache and the uploads. */
  readonly directory: string;
  readonly cache: ImageCache;
  readonly uploads: UploadStore;
  /** Downloads the checksums at `url`, and returns that of the image at `source` as `ALGORITHM:HEX`. */
  publishedChecksum(url: string, source: string, signal: AbortSignal): Promise<string>;
  /**
   * Opens an image for a disk of `most_bytes`.
   * @param source a path, a URL, or a catalog image that is in the cache
   */
  open<T>(
    source: string | Image,
    most_bytes: number,
    task: ImageTask,
    use: (image: OpenImage) => Promise<T>,
  ): Promise<T>;
  /** Writes an instance's cloud-init volume with these files, and resolves with its path. */
  writeSeed(
    instance: string,
    files: Readonly<Record<string, string | Uint8Array>>,
    contents?: SeedContents,
  ): Promise<string>;
  /** The `contents` that the volume was last written with, or null. */
  seedContents(instance: string): Promise<SeedContents | null>;
  removeSeed(instance: string): Promise<void>;
}

/**
 * Everything that another host needs to write the same cloud-init volume. Private user data stays encrypted.
 */
export interface SeedContents {
  readonly files: Readonly<Record<string, string>>;
  readonly user_data?: { readonly sealed: string; readonly encoding: 'utf8' | 'base64' };
}

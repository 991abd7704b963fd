/** The types that describe how the files in a backup target are compressed and encrypted. */

export interface Encoding {
  /** The secret key (an age identity), or null if the files are not encrypted. */
  readonly key: string | null;
  readonly compress: boolean;
}

export const file_suffixes = ['.zst', '.age', '.zst.age'] as const;
export type FileSuffix = (typeof file_suffixes)[number] | '';

/** The programs that a file passes through, in order. A program gets its `key` as file descriptor 3. */
export type Filters = readonly { readonly argv: readonly string[]; readonly key?: string }[];

/** What a compressed or encrypted file looks like in the target. */
export interface StoredAs {
  readonly suffix: Exclude<FileSuffix, ''>;
  readonly size_bytes: number;
}

/**
 * The name of the file that tests the key. It is in the root of an encrypted target, and only the right key
 * decrypts it.
 */
export const key_check_name = '_skein-key-check.txt';

/** How the files of a target are compressed and encrypted. */

export interface Encoding {
  /** An age identity. */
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

/** In the root of an encrypted target. Only the right key decrypts it. */
export const key_check_name = '_skein-key-check.txt';

/** A file that is written or read from beginning to end. */

export interface Sink {
  /** Appends the bytes. Calls must not overlap. The buffer may be reused when the promise resolves. */
  write(bytes: Buffer): Promise<void>;
  /**
   * Finishes the file, and resolves when its destination has all of the data. The result is the size of the
   * stored file in bytes, or null if that equals the number of bytes written.
   */
  end(): Promise<number | null>;
}

export interface Source {
  /**
   * Fills the buffer, and resolves with the number of bytes read, which is smaller only at the end of the
   * file. Calls must not overlap.
   */
  read(into: Buffer): Promise<number>;
  close(): Promise<void>;
}

/** A file that is written or read from beginning to end. */

export interface Sink {
  /** One call at a time. The bytes may be reused when it resolves. */
  write(bytes: Buffer): Promise<void>;
  /**
   * Resolves when the target has everything: to the size of the file there, or to null if that is what was
   * written.
   */
  end(): Promise<number | null>;
}

export interface Source {
  /**
   * One call at a time. Resolves to the number of bytes read, which is less than asked for only at the end.
   */
  read(into: Buffer): Promise<number>;
  close(): Promise<void>;
}

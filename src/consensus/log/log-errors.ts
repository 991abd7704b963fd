/**
 * The errors that the Raft log store reports about the files that it finds. None of them changes anything on
 * disk.
 */

/**
 * A record that had been reported as durable is damaged or missing. The member must not vote or count towards
 * a quorum until it has rejoined as a new member.
 */
export class LogCorruptError extends Error {
  readonly file: string;
  readonly offset: number;
  /** The log index at or after which the damage lies; 0 if unknown. */
  readonly index: number;
  readonly reason: string;

  constructor(file: string, offset: number, index: number, reason: string) {
    super(`log file ${file} is corrupt at offset ${offset} (log index ${index}): ${reason}`);
    this.name = 'LogCorruptError';
    this.file = file;
    this.offset = offset;
    this.index = index;
    this.reason = reason;
  }
}

/** The directory holds no Raft log. A member that once had a log must not start again with an empty one. */
export class LogMissingError extends Error {
  constructor() {
    super('no Raft log was found in the data directory');
    this.name = 'LogMissingError';
  }
}

/** There is a log already. */
export class LogExistsError extends Error {
  readonly file: string;

  constructor(file: string) {
    super(`a Raft log already exists: found ${file}; expected an empty directory`);
    this.name = 'LogExistsError';
    this.file = file;
  }
}

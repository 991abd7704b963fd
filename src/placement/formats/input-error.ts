/**
 * An error in an input that describes a cluster. The message says where it is, what was found and what was
 * expected.
 */
export class InputError extends Error {
  /** The location of the error, such as `line 12` or `instance 'web1'`. */
  readonly where: string;
  readonly expected: string;
  /**
   * @param problem Describes the error and quotes the value found. It uses the wording of Ganeti's placement
   * tools (htools) if they have a message for this case.
   */
  constructor(where: string, problem: string, expected: string) {
    super(`${where}: ${problem}: expected ${expected}`);
    this.name = 'InputError';
    this.where = where;
    this.expected = expected;
  }
}

/**
 * Puts a value in single quotes, as the htools do. A long value is truncated to fit one line of a terminal.
 */
export function quoted(value: string): string {
  return `'${value.length > 120 ? `${value.slice(0, 117)}...` : value}'`;
}

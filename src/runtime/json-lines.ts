/**
 * Reads and writes one JSON object per line, which is the format between the agent and its supervisor process
 * (the keeper) in both directions. A line that is longer than the limit ends the connection instead of
 * filling memory.
 */

export const max_line_bytes = 1_048_576;

/**
 * Takes chunks of bytes, and calls `onLine` for each complete object. It throws on a line that is too long or
 * is not a JSON object.
 */
export class LineReader {
  #rest = '';
  readonly #decoder = new TextDecoder();
  readonly #onLine: (value: Record<string, unknown>) => void;

  constructor(onLine: (value: Record<string, unknown>) => void) {
    this.#onLine = onLine;
  }

  push(chunk: Uint8Array): void {
    const lines = (this.#rest + this.#decoder.decode(chunk, { stream: true })).split('\n');
    this.#rest = lines.pop() ?? '';
    if (this.#rest.length > max_line_bytes) throw new Error(`line of more than ${max_line_bytes} bytes`);
    for (const line of lines) {
      if (line === '') continue;
      const value: unknown = JSON.parse(line);
      if (value === null || typeof value !== 'object' || Array.isArray(value)) {
        throw new Error(`expected one JSON object per line, got '${line.slice(0, 80)}'`);
      }
      this.#onLine(value as Record<string, unknown>);
    }
  }
}

export function encodeLine(value: object): string {
  return `${JSON.stringify(value)}\n`;
}

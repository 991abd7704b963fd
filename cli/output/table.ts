/**
 * Formats text tables with aligned columns and no trailing spaces. If a separator is given, the fields are
 * joined without padding, for scripts.
 */
export interface Column {
  readonly title: string;
  readonly align: 'left' | 'right';
}

export interface TableOptions {
  readonly headers: boolean;
  /** The text between fields, or null for aligned columns. */
  readonly separator: string | null;
}

/**
 * Returns the number of terminal columns that a text takes. A combining character counts as zero, and any
 * other character as one, even if it is wide.
 */
const widthOf = (text: string): number => [...text.replaceAll(/\p{Mn}/gu, '')].length;

/**
 * Returns the lines of the table, without newlines. Control characters in cells become `?`, so that a name
 * cannot move the cursor.
 */
export function formatTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  { headers, separator }: TableOptions,
): readonly string[] {
  const given = headers ? [columns.map(({ title }) => title), ...rows] : rows;
  // Almost all tables are plain ASCII. This fast path then saves inspecting tens of thousands of cells one by
  // one.
  const plain = given.every((row) => /^[ -~]*$/.test(row.join('')));
  const all = plain
    ? given
    : given.map((row) => row.map((cell) => cell.replaceAll(/[\u0000-\u001f\u007f]/g, '?')));
  if (separator !== null) return all.map((row) => row.join(separator));
  /** Returns the difference between a cell's string length and its width on the terminal. */
  const excess = (cell: string): number => (plain ? 0 : cell.length - widthOf(cell));
  const widths = columns.map((_, at) =>
    all.reduce((most, row) => Math.max(most, row[at]!.length - excess(row[at]!)), 0),
  );
  return all.map((row) =>
    row
      .map((cell, at) => {
        const length = widths[at]! + excess(cell);
        return columns[at]!.align === 'right' ? cell.padStart(length) : cell.padEnd(length);
      })
      .join(' ')
      .trimEnd(),
  );
}

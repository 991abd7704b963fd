/**
 * Text tables: aligned, numbers to the right, no trailing blanks; with a separator, raw fields for scripts.
 */
export interface Column {
  readonly title: string;
  readonly align: 'left' | 'right';
}

export interface TableOptions {
  readonly headers: boolean;
  /** null: aligned columns. */
  readonly separator: string | null;
}

/** Columns that a cell takes on a terminal; wide and combining characters of names count as one and none. */
const widthOf = (text: string): number => [...text.replaceAll(/\p{Mn}/gu, '')].length;

/**
 * Lines of the table, without newlines. Control characters in cells become `?`: a name must not move the
 * cursor.
 */
export function formatTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  { headers, separator }: TableOptions,
): readonly string[] {
  const given = headers ? [columns.map(({ title }) => title), ...rows] : rows;
  // Nearly always, and then tens of thousands of cells need no look of their own.
  const plain = given.every((row) => /^[ -~]*$/.test(row.join('')));
  const all = plain
    ? given
    : given.map((row) => row.map((cell) => cell.replaceAll(/[\u0000-\u001f\u007f]/g, '?')));
  if (separator !== null) return all.map((row) => row.join(separator));
  /** By how much it is longer than it is wide. */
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

/** Reads the database of Open vSwitch. */
import { run } from './host-commands.ts';

/** The members of a set or map in OVSDB's JSON, where a set of one is written as its member. */
export function membersOf(cell: unknown): readonly string[] {
  const is_list = Array.isArray(cell) && (cell[0] === 'set' || cell[0] === 'map');
  return (is_list ? (cell[1] as unknown[]) : [cell]).map(String);
}

/**
 * The rows of each table, read in one transaction.
 * @param tables the columns of each table, separated by commas
 */
export async function readTables(tables: Readonly<Record<string, string>>): Promise<readonly unknown[][][]> {
  const lists = Object.entries(tables).flatMap(([table, columns]) => [
    '--',
    `--columns=${columns}`,
    'list',
    table,
  ]);
  return (await run('ovs-vsctl', '--format=json', ...lists))
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { data: unknown[][] }).data);
}

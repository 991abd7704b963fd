/** `skein storage pools`, `skein storage pool list` and `skein storage pool info`. */

import type { Command } from 'commander';
import { formatSize } from '../../options/sizes.ts';
import { addInfo } from '../../output/info-command.ts';
import { type ListOptions, parseUnit } from '../../output/list.ts';
import type { Column } from '../../output/table.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

const list_titles = ['Pool', 'Kind', 'Node', 'Location', 'Size', 'Free', 'Problem'] as const;
/** Scripts rely on the positions of the columns that `storage pools` had before pools had names. */
const released_titles = ['Type', 'Node', 'Location', 'Size', 'Free', 'Problem', 'Pool'] as const;

type Titles = typeof list_titles | typeof released_titles;

export async function listPools(
  session: Session,
  { headers, separator, units }: ListOptions,
  titles: Titles = released_titles,
): Promise<void> {
  const unit = parseUnit(units, separator !== undefined);
  const { pools } = await session.call('storage.pools', {});
  if (session.globals.json) return session.printJson(pools);
  const size = (mib: number | null): string => (mib === null ? '?' : formatSize(mib, unit));
  const ordered =
    titles === list_titles ? [...Map.groupBy(pools, ({ name }) => name).values()].flat() : pools;
  const rows = ordered.map(({ name, kind, type, node, location, total_mib, free_mib, problem }) => {
    const cells = {
      Pool: name ?? '-',
      Kind: kind ?? type,
      Type: type,
      Node: node ?? '(shared)',
      Location: location,
      Size: size(total_mib),
      Free: size(free_mib),
      Problem: problem ?? '-',
    };
    return titles.map((title) => cells[title]);
  });
  const columns = titles.map(
    (title): Column => ({ title, align: title === 'Size' || title === 'Free' ? 'right' : 'left' }),
  );
  session.printLines(formatTable(columns, rows, { headers, separator: separator ?? null }));
}

async function describePools(session: Session): Promise<readonly { readonly name: string }[]> {
  const { pools } = await session.call('storage.pools', {});
  return [...Map.groupBy(pools, ({ name }) => name)].flatMap(([name, rows]) => {
    const { kind, origin, location, nodes } = rows[0]!;
    const space = rows.map(({ node, total_mib, free_mib, problem }) => ({
      node,
      total_mib,
      free_mib,
      problem,
    }));
    return name ? [{ name, kind, origin, location, ...(nodes && { nodes }), space }] : [];
  });
}

export function addPoolLists(storage: Command, pool: Command, wrap: Wrap): void {
  for (const [command, titles] of [
    [addExamples(storage.command('pools'), 'skein storage pools'), released_titles],
    [addExamples(pool.command('list'), 'skein storage pool list'), list_titles],
  ] as const)
    command
      .description('list the storage pools of all nodes, with their free space')
      .option('--no-headers', 'do not print column headers')
      .option('--separator <text>', 'separate the columns with this text instead of aligning them')
      .option('--units <unit>', 'unit of sizes: h (human-readable), m, g or t')
      .action(wrap((session, options: ListOptions) => listPools(session, options, titles)));
  addInfo(pool, wrap, { noun: 'storage pool', example: 'fast', from: describePools });
}

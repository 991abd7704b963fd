/**
 * The `info` commands of the `gnt-*` programs. They show Skein's data with Ganeti's labels, which scripts
 * search for.
 */
import type { Command } from 'commander';
import type { Row } from '../output/fields.ts';
import { printInfo } from '../output/info.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { describeCluster, described } from './describe.ts';
import { layoutLines } from './layout.ts';
import type { GanetiNoun } from './nouns.ts';
import { networkLines, osLines } from './plain-info.ts';

async function clusterInfo(session: Session): Promise<void> {
  const info = await session.call('cluster.info', {});
  if (session.globals.json) session.printJson(info);
  else session.printLines(layoutLines(describeCluster(info)));
}

/** The programs whose `info` command shows all objects if no name is given. */
const all_by_default: ReadonlySet<string> = new Set(['group', 'network', 'node', 'os']);

type Lines = (row: Row) => readonly string[];

async function linesFor(session: Session, noun: Described): Promise<Lines> {
  if (noun === 'os') return osLines;
  if (noun !== 'network') return (row) => layoutLines([described[noun](row)]);
  const instances = await session.query('instance', [], true, ['name', 'nic.ips', 'nic.networks']);
  return (row) => networkLines(row, instances);
}

type Described = keyof typeof described | 'network' | 'os';
const isDescribed = (noun: string): noun is Described =>
  noun === 'network' || noun === 'os' || Object.hasOwn(described, noun);

/**
 * Makes the program's `info` command, if it has one, print Ganeti's format. Its options and arguments stay
 * the same.
 */
export function speakGaneti(program: Command, noun: GanetiNoun, wrap: Wrap): void {
  const info = program.commands.find((command) => command.name() === 'info');
  if (noun === 'cluster') info?.action(wrap((session) => clusterInfo(session)));
  if (!isDescribed(noun)) return;
  info?.action(
    wrap(async (session, names: string[], options: { readonly all?: boolean; readonly stale?: boolean }) => {
      const all = all_by_default.has(noun) || options.all === true;
      await printInfo(session, noun, names, all, options.stale === true, await linesFor(session, noun), []);
    }),
  );
}

/** The `info` commands of Ganeti's programs: what Skein's say, under the words that scripts look for. */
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

/** Without names they tell of all. */
const tell_of_all: ReadonlySet<string> = new Set(['group', 'network', 'node', 'os']);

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

/** Gives the `info` of a program, if it has one, Ganeti's words; options and arguments stay. */
export function speakGaneti(program: Command, noun: GanetiNoun, wrap: Wrap): void {
  const info = program.commands.find((command) => command.name() === 'info');
  if (noun === 'cluster') info?.action(wrap((session) => clusterInfo(session)));
  if (!isDescribed(noun)) return;
  info?.action(
    wrap(async (session, names: string[], options: { readonly all?: boolean; readonly stale?: boolean }) => {
      const all = tell_of_all.has(noun) || options.all === true;
      await printInfo(session, noun, names, all, options.stale === true, await linesFor(session, noun), []);
    }),
  );
}

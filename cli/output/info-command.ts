/** A generic `info` command, for the kinds of object that have no layout of their own. */
import type { Command } from 'commander';
import { addExamples } from '../runtime/examples.ts';
import { CliError } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import type { ListResource } from '../subjects/index.ts';
import { dumpLines } from './dump.ts';
import { formatCell, formatTime } from './fields.ts';

interface Kind {
  /** What one object is called, such as `backup target`. */
  readonly noun: string;
  /** The object name to use in the help's example. */
  readonly example: string;
  /** The resource to query for the objects, or a function that fetches all of them. */
  readonly from: ListResource | ((session: Session) => Promise<readonly { readonly name: string }[]>);
}

const time_field = /^(.*_)?([cm]?time|expires|created)$/;
const lineOf = ({ parent }: Command, name: string): string =>
  parent ? `${lineOf(parent, parent.name())} ${name}` : name;

function printBlocks(session: Session, blocks: readonly object[]): void {
  session.printLines(blocks.flatMap((block, at) => [...(at > 0 ? [''] : []), ...dumpLines(block)]));
}

export function printObjects(session: Session, objects: readonly object[]): void {
  const readable = (key: string, value: unknown): unknown =>
    time_field.test(key) && typeof value === 'number' ? formatTime(value) : value;
  if (session.globals.json) session.printJson(objects);
  else printBlocks(session, JSON.parse(JSON.stringify(objects, readable)));
}

/** Queries the named objects and prints all their fields, with the values formatted as in `list`. */
export async function printQueried(
  session: Session,
  what: ListResource,
  names: readonly string[],
): Promise<void> {
  const { fields, data } = await session.cells({ what, names, filter: null });
  const { json } = session.globals;
  const rows = data.map((cells) =>
    Object.fromEntries(
      fields.map((field, at) => [
        field.name,
        json ? cells[at]![1] : formatCell(field, cells[at]!, { unit: 'h', verbose: false }) || '-',
      ]),
    ),
  );
  if (json) session.printJson(rows);
  else
    printBlocks(
      session,
      rows.map(({ name, ...rest }) => ({ name, ...rest })),
    );
}

export function addInfo(parent: Command, wrap: Wrap, { noun, example, from }: Kind): void {
  const line = lineOf(parent, parent.name());
  addExamples(parent.command('info').alias('show'), `${line} info ${example}`)
    .description(`show the details of ${noun}s`)
    .argument('[names...]', 'default: all')
    .action(
      wrap(async (session, names: string[]) => {
        if (typeof from === 'string') return printQueried(session, from, names);
        const all = await from(session);
        const named = names.map((name) => {
          const found = all.find((each) => each.name === name);
          if (found) return found;
          throw new CliError(`there is no ${noun} "${name}"`, `${line} list`);
        });
        printObjects(session, names.length === 0 ? all : named);
      }),
    );
}

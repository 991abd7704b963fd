/** `skein tag`: tags of the cluster, of groups, nodes, instances and networks. */
import type { Command } from 'commander';
import type { TagKind } from '../../../src/config/commands.ts';
import type { QueryKind } from '../../../src/node/services/api/api-types.ts';
import { decodeStream, filledLines } from '../../../src/text/decode.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import type { Row } from '../../output/fields.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import { readableRows } from '../../runtime/readable-rows.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

type TaggedResource = Extract<QueryKind, 'cluster' | 'group' | 'node' | 'instance' | 'network'>;

const kinds: Readonly<Record<string, { readonly resource: TaggedResource; readonly kind: TagKind }>> = {
  cluster: { resource: 'cluster', kind: 'cluster' },
  group: { resource: 'group', kind: 'nodegroup' },
  nodegroup: { resource: 'group', kind: 'nodegroup' },
  node: { resource: 'node', kind: 'node' },
  instance: { resource: 'instance', kind: 'instance' },
  network: { resource: 'network', kind: 'network' },
};

export interface Target {
  readonly resource: TaggedResource;
  readonly kind: TagKind;
  /** The name of the object, or null for the cluster. */
  readonly name: string | null;
  readonly rest: readonly string[];
}

/** Parses arguments of the form `cluster TAG…` or `instance NAME TAG…`. */
export function targetOf(words: readonly string[]): Target {
  const [word = '', ...rest] = words;
  const found = kinds[word];
  if (!found)
    throw usageError(`invalid object type "${word}"`, `one of cluster, group, node, instance, network`);
  if (found.kind === 'cluster') return { ...found, name: null, rest };
  const [name, ...tags] = rest;
  if (name === undefined) throw usageError(`no ${word} was given`, `skein tag … ${word} NAME`);
  return { ...found, name, rest: tags };
}

export async function tagsOfTarget(session: Session, { resource, name }: Target): Promise<readonly string[]> {
  const row =
    name === null ? (await session.query(resource, [], false))[0] : await session.queryOne(resource, name);
  return tagsOf(row);
}

function tagsOf(row: Row | undefined): readonly string[] {
  return Array.isArray(row?.tags) ? (row.tags as unknown[]).map(String) : [];
}

export async function changeTags(
  session: Session,
  verb: 'add' | 'remove',
  words: readonly string[],
  options: SubmitOptions,
): Promise<number> {
  const { kind, name, rest } = targetOf(words);
  if (rest.length === 0) throw usageError('no tag was given', `skein tag ${verb} ${words.join(' ')} TAG`);
  const OP_ID = verb === 'add' ? 'OP_TAGS_SET' : 'OP_TAGS_DEL';
  return submitJobs(session, [[{ OP_ID, kind, tags: rest, ...(name === null ? {} : { name }) }]], options);
}

export async function listTags(session: Session, words: readonly string[]): Promise<void> {
  const target = targetOf(words);
  const { resource, name, rest } = target;
  if (rest.length > 0)
    throw usageError(
      `unexpected argument "${rest[0]}"`,
      `skein tag list ${resource} ${name ?? ''}`.trimEnd(),
    );
  const tags = await tagsOfTarget(session, target);
  if (session.globals.json) session.printJson(tags);
  else session.printLines(tags);
}

/** Prints the tags that match a regular expression. The exit status is a failure if none matches. */
export async function searchTags(session: Session, pattern: string): Promise<ExitStatus> {
  let regex: RegExp;
  try {
    regex = new RegExp(pattern);
  } catch {
    throw usageError(`invalid regular expression "${pattern}"`, 'skein tag search ^web');
  }
  const found: [string, string][] = [];
  for (const resource of ['cluster', 'group', 'node', 'instance', 'network'] as const) {
    for (const row of await readableRows(session.query(resource, [], false))) {
      const path =
        resource === 'cluster'
          ? '/cluster'
          : `/${resource === 'group' ? 'nodegroup' : resource}s/${row.name}`;
      for (const tag of tagsOf(row)) if (regex.test(tag)) found.push([path, tag]);
    }
  }
  const status = found.length > 0 ? exit_status.ok : exit_status.failure;
  if (session.globals.json) {
    session.printJson(found);
    return status;
  }
  if (session.globals.ganeti) {
    session.printLines(found.map((pair) => pair.join(' ')).sort());
    return status;
  }
  const columns = [
    { title: 'Path', align: 'left' },
    { title: 'Tag', align: 'left' },
  ] as const;
  session.printLines(formatTable(columns, found, { headers: false, separator: null }));
  return status;
}

interface ChangeOptions extends SubmitOptions {
  readonly from?: string;
}

/** Reads tags from a file with one tag per line. The path `-` means standard input. */
async function tagsIn(session: Session, path: string): Promise<readonly string[]> {
  const { createReadStream } = await import('node:fs');
  const source = path === '-' ? session.terminal.stdin : createReadStream(path);
  const content = await decodeStream(source, input_limits.small_file).catch((error: Error) => {
    throw new CliError(
      `--from ${path}: ${error.message}`,
      'a file with one tag per line, or - for standard input',
    );
  });
  return filledLines(content).map(({ line }) => line.trim());
}

/**
 * Adds Ganeti's `list-tags`, `add-tags` and `remove-tags` to a command group. For the cluster, they take no
 * object name.
 */
export function registerTags(noun: Command, wrap: Wrap, word: TaggedResource): void {
  const example = (verb: string): string => `skein ${word} ${verb}-tags${word === 'cluster' ? '' : ' NAME'}`;
  const list = addExamples(noun.command('list-tags'), example('list')).description(
    `list the tags of the ${word}`,
  );
  if (word === 'cluster') list.action(wrap((session) => listTags(session, [word])));
  else list.argument(`<${word}>`).action(wrap((session, name: string) => listTags(session, [word, name])));
  for (const verb of ['add', 'remove'] as const) {
    const change = async (session: Session, names: string[], tags: string[], options: ChangeOptions) => {
      const more = options.from === undefined ? [] : await tagsIn(session, options.from);
      return changeTags(session, verb, [word, ...names, ...tags, ...more], options);
    };
    const command = addSubmitOptions(addExamples(noun.command(`${verb}-tags`), `${example(verb)} prod`))
      .description(`${verb} tags`)
      .option('--from <file>', 'also read tags from this file, one per line; - is standard input');
    if (word === 'cluster')
      command
        .argument('[tags...]')
        .action(
          wrap((session, tags: string[], options: ChangeOptions) => change(session, [], tags, options)),
        );
    else
      command
        .argument(`<${word}>`)
        .argument('[tags...]')
        .action(
          wrap((session, name: string, tags: string[], options: ChangeOptions) =>
            change(session, [name], tags, options),
          ),
        );
  }
}

const what = '`cluster`, or `group`, `node`, `instance` or `network` and a name';

function addChange(parent: Command, verb: 'add' | 'remove'): Command {
  const command = parent.command(verb).alias(verb === 'add' ? 'create' : 'delete');
  addExamples(command, `skein tag ${verb} instance web1 prod`);
  return addSubmitOptions(command).argument('<what...>', `${what}, then the tags`);
}

export const register: Register = (program, wrap) => {
  const tag = program.command('tag').description('tag the cluster, groups, nodes, instances and networks');
  for (const verb of ['add', 'remove'] as const) {
    addChange(tag, verb)
      .description(`${verb} tags`)
      .action(
        wrap((session, words: string[], options: SubmitOptions) => changeTags(session, verb, words, options)),
      );
  }
  addExamples(tag.command('list'), 'skein tag list instance web1')
    .description('list the tags of an object')
    .argument('<what...>', what)
    .action(wrap((session, words: string[]) => listTags(session, words)));
  addExamples(tag.command('search'), "skein tag search '^prod'")
    .description('find tags that match a regular expression, and the objects that have them')
    .argument('<pattern>')
    .action(wrap((session, pattern: string) => searchTags(session, pattern)));
};

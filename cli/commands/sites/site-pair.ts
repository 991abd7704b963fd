/**
 * `skein site add` and `skein site join`: pair two clusters (sites), so that they can replicate instances to
 * each other. `add` prints a token on one cluster, and `join` uses it on the other.
 */

import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { collect } from '../../options/collect.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSiteOptions, type SiteOptions, settingsOf, splitLists } from './site-options.ts';

interface PairOptions extends SiteOptions {
  readonly newKey?: boolean;
  readonly advertise?: readonly string[];
}

const long_timeout = { timeout_ms: 180_000 };

/** Reads the pairing token from a file. The file may also hold the whole output of `skein site add`. */
export function readTokenFile(path: string): string {
  const hint = 'a file with the token from skein site add, or - for standard input';
  let text: string;
  try {
    text = readTextFileSync(path === '-' ? 0 : path, input_limits.small_file);
  } catch (error) {
    throw usageError(`--token-file ${path}: ${(error as Error).message}`, hint);
  }
  const tokens = [...new Set(text.match(/skein-site-1:[\w-]+/g))];
  if (tokens.length === 1) return tokens[0]!;
  throw usageError(
    `--token-file ${path}: expected one token that begins with skein-site-1:, found ${tokens.length}`,
    hint,
  );
}

const paramsOf = (name: string, options: PairOptions): ApiMethods['site.add']['params'] => ({
  name,
  new_key: options.newKey === true,
  settings: settingsOf(options),
  ...(options.advertise && { advertise: splitLists(options.advertise) }),
});

function targetLines({
  name,
  target,
  target_location,
  target_node,
}: ApiMethods['site.join']['result']): readonly string[] {
  const stored = `Recovery points from ${name} are stored in backup target ${target}, in ${target_location}`;
  if (target_node === null) return [`${stored}.`];
  return [
    `${stored} on node ${target_node}.`,
    `None can arrive while that node is down. To use another target: skein site modify ${name} --target TARGET`,
  ];
}

async function add(
  session: Session,
  name: string,
  options: PairOptions & { readonly expires: string },
): Promise<void> {
  const expires_s = parseDuration(options.expires, '--expires');
  const answer = await session.call('site.add', { ...paramsOf(name, options), expires_s }, long_timeout);
  if (session.globals.json) return session.printJson(answer);
  const [own_name] = answer.cluster_name.split('.');
  session.printLines([
    ...targetLines(answer.site),
    '',
    `Run this on the other cluster within ${options.expires.replace(/\d$/, '$&s')}. It works once. You can replace "${own_name}" with what that cluster should call this site.`,
    '',
    `  skein site join ${own_name} ${answer.token}${answer.site.cluster_uuid ? ' --new-key' : ''}`,
  ]);
}

async function join(
  session: Session,
  name: string,
  typed: string | undefined,
  options: PairOptions & { readonly tokenFile?: string },
): Promise<void> {
  if ((typed === undefined) === (options.tokenFile === undefined))
    throw usageError(
      'expected a name for the other site, and either a token or --token-file',
      'skein site join prod TOKEN',
    );
  const token = typed === undefined || typed === '-' ? readTokenFile(options.tokenFile ?? '-') : typed.trim();
  const site = await session.call('site.join', { ...paramsOf(name, options), token }, long_timeout);
  if (session.globals.json) return session.printJson(site);
  session.printLines([
    `This cluster is paired with site ${name}.`,
    ...targetLines(site),
    'Next, on the cluster that runs the instances: skein replication add --help',
  ]);
}

export function addPairCommands(site: Command, wrap: Wrap): void {
  const pairing = (name: string): Command =>
    addSiteOptions(site.command(name).aliases(name === 'add' ? ['create'] : []))
      .argument('<new-name>', 'what this cluster calls the other site')
      .option('--new-key', 'replace the key of a site that is already paired; its replicas stay')
      .option(
        '--advertise <host:port,…>',
        'where the other site reaches this cluster (default: the addresses of its nodes)',
        collect,
      );
  addExamples(pairing('add'), 'skein site add dr', {
    note: 'If this cluster is behind NAT',
    line: 'skein site add dr --advertise 203.0.113.7:1823',
  })
    .description('add a site, and print the command that pairs its cluster with this one')
    .option('--expires <time>', 'lifetime of the token, at most 7d', '1h')
    .action(wrap(add));
  addExamples(pairing('join'), 'skein site join prod skein-site-1:TOKEN')
    .description('pair this cluster with the one on which `skein site add` was run')
    .argument('[token]')
    .option('--token-file <file>', 'file with the token, or - for standard input')
    .action(wrap(join));
}

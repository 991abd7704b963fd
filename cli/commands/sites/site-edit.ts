/**
 * `skein site list`, `modify` and `remove`. A site is another cluster that is paired with this one to
 * replicate instances.
 */

import type { Command } from 'commander';
import { addInfo } from '../../output/info-command.ts';
import { tellRemoval } from '../../output/removal.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSiteOptions, type SiteOptions, settingsOf } from './site-options.ts';

interface ModifyOptions extends SiteOptions {
  readonly pause?: boolean;
  readonly resume?: boolean;
}

async function list(
  session: Session,
  { headers, separator }: { readonly headers: boolean; readonly separator?: string },
): Promise<void> {
  const sites = await session.call('site.list', {});
  if (session.globals.json) return session.printJson(sites);
  const columns = ['Site', 'State', 'Target', 'Bandwidth', 'Networks', 'Addresses'].map(
    (title): Column => ({ title, align: 'left' }),
  );
  const rows = sites.map(({ name, token_expires, paused, target, bandwidth_mbit, networks, addresses }) => [
    name,
    token_expires !== null ? 'unpaired' : paused ? 'paused' : 'paired',
    target,
    bandwidth_mbit === 0 ? 'unlimited' : `${bandwidth_mbit} Mbit/s`,
    Object.entries(networks)
      .map((pair) => pair.join('='))
      .join(',') || '-',
    addresses.join(',') || '-',
  ]);
  session.printLines(formatTable(columns, rows, { headers, separator: separator ?? null }));
}

async function modify(session: Session, name: string, options: ModifyOptions): Promise<void> {
  const { pause = false, resume = false } = options;
  if (pause && resume) throw usageError('--pause and --resume exclude each other', 'one of them');
  const before = (await session.call('site.list', {})).find((site) => site.name === name);
  const changes = { ...settingsOf(options, before), ...(pause !== resume && { paused: pause }) };
  if (Object.keys(changes).length === 0) throw usageError('nothing to change', 'skein site modify --help');
  const site = await session.call('site.set', { name, ...changes });
  if (session.globals.json) session.printJson(site);
  else if (before && before.target !== site.target) session.print(keptText(before.target));
}

const keptText = (target: string): string =>
  `Backup target ${target} was kept. Any recovery points in it are now ordinary backups.`;

async function remove(
  session: Session,
  name: string,
  { force = false }: { readonly force?: boolean },
): Promise<void> {
  await confirm(
    session,
    `This ends all replication with site ${name}, and removes its replication rules.`,
    force,
  );
  const site = await session.call('site.remove', { name });
  tellRemoval(session, `Removed site ${name} and its replication rules`);
  if (session.globals.json) session.printJson(site);
  else session.print(keptText(site.target));
}

export function addEditCommands(site: Command, wrap: Wrap): void {
  addExamples(site.command('list'), 'skein site list')
    .description('list the other sites and their settings')
    .option('--no-headers', 'do not print column headers')
    .option('--separator <text>', 'separate the columns with this text instead of aligning them')
    .action(wrap(list));
  addExamples(
    addSiteOptions(site.command('modify')),
    'skein site modify dr --bandwidth 80',
    'skein site modify prod --network office=office-dr',
  )
    .description('change the settings of a site, or pause its link')
    .argument('<site>')
    .option('--pause', 'close the link in both directions; the sites then do not learn of promotions either')
    .option('--resume', 'use the link again')
    .action(wrap(modify));
  addInfo(site, wrap, { noun: 'site', example: 'dr', from: (session) => session.call('site.list', {}) });
  addExamples(site.command('remove').alias('delete'), 'skein site remove dr')
    .description('end the pairing with a site; its recovery points are kept')
    .argument('<site>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(wrap(remove));
}

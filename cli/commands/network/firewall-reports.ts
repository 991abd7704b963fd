/**
 * `skein firewall counters` and `skein firewall log`: show how often the firewall rules of an instance have
 * matched, and which of its packets are dropped.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { causeText, countText, packetText } from '../../../src/text/firewall-text.ts';
import { parseDuration } from '../../options/sizes.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

const poll_interval_ms = 500;
const columns = ['NIC', 'Group', 'Action', 'Rule', 'Matches'].map((title) => ({
  title,
  align: 'left' as const,
}));

export function printWarnings(session: Session, warnings: readonly string[]): void {
  for (const warning of warnings) session.terminal.err(`Warning: ${warning}\n`);
}

async function showCounters(session: Session, instance: string): Promise<void> {
  const answer = await session.call('firewall.counters', { instance });
  if (answer.counters.length === 0)
    throw new CliError(answer.warnings.join('; '), `skein instance info ${instance}`);
  if (session.globals.json) return session.printJson(answer);
  const rows = answer.counters.map(({ nic, group, action, rule, count }) => [
    String(nic),
    group ?? '-',
    action,
    rule,
    countText(action, count),
  ]);
  session.printLines(formatTable(columns, rows, { headers: true, separator: null }));
  printWarnings(session, answer.warnings);
}

function lineOf(packet: ApiMethods['firewall.log']['result']['packets'][number]): string {
  const time = new Date(packet.time * 1000).toISOString().slice(11, 23);
  return `${time} NIC ${packet.nic} ${packet.direction.padEnd(3)} ${packetText(packet)} (${causeText(packet)})`;
}

async function followLog(
  session: Session,
  instance: string,
  { duration }: { readonly duration?: string },
): Promise<void> {
  const { terminal } = session;
  const duration_ms = duration === undefined ? Infinity : 1000 * parseDuration(duration, '--duration');
  let page = await session.call('firewall.log', { instance });
  if (!page.watching) throw new CliError(page.warnings.join('; '), `skein instance info ${instance}`);
  terminal.endWithOutput?.();
  const end_ms = performance.now() + duration_ms;
  for (let previous: typeof page | undefined; ;) {
    if (page.watching && !previous?.watching)
      terminal.err(
        `Watching ${instance} for dropped packets, up to about 10 a second for each NIC. Times are in UTC.\n`,
      );
    printWarnings(
      session,
      page.warnings.filter((warning) => !previous?.warnings.includes(warning)),
    );
    session.printLines(
      page.packets.map((packet) => (session.globals.json ? JSON.stringify(packet) : lineOf(packet))),
    );
    if (performance.now() >= end_ms) return;
    await sleep(poll_interval_ms);
    previous = page;
    page = await session.callAgain('firewall.log', { instance, cursor: page.cursor });
  }
}

export function registerReports(firewall: Command, wrap: Wrap): void {
  addExamples(firewall.command('counters'), 'skein firewall counters web1')
    .description('show how often each rule of an instance has matched')
    .argument('<instance>')
    .action(wrap(showCounters));
  addExamples(firewall.command('log'), 'skein firewall log web1')
    .description('show the dropped packets of an instance live, each with its reason')
    .argument('<instance>')
    .option('--duration <time>', 'stop after this time, such as 30s, instead of at Ctrl-C')
    .action(wrap(followLog));
}

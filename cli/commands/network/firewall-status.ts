/** `skein firewall status`: shows which packet filters each host enforces on the NICs of its guests. */

import type { Command } from 'commander';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

const titles = ['Node', 'Instance', 'NIC', 'Groups', 'Rules', 'SourceCheck', 'State'];

async function status(session: Session): Promise<ExitStatus> {
  const hosts = await session.call('firewall.status', {});
  const problems = hosts.flatMap((host) => host.problems.map((text) => `Node ${host.node}: ${text}`));
  const rows = hosts.flatMap(({ node, nics }) =>
    (nics ?? []).map(({ instance, nic, groups, rules, source_check, problem }) => [
      node,
      instance,
      String(nic),
      groups.join() || '-',
      String(rules),
      source_check ? 'yes' : 'no',
      problem === null ? 'current' : 'outdated',
    ]),
  );
  const columns = titles.map((title) => ({ title, align: 'left' as const }));
  if (session.globals.json) session.printJson(hosts);
  else session.printLines([...formatTable(columns, rows, { headers: true, separator: null }), ...problems]);
  return problems.length === 0 ? exit_status.ok : exit_status.failure;
}

export function registerStatus(firewall: Command, wrap: Wrap): void {
  addExamples(firewall.command('status'), 'skein firewall status')
    .description('ask each node which filters it enforces')
    .action(wrap(status));
}

/** `skein cluster renumber`: records new IP addresses for several nodes. It also works without a quorum. */

import { isIP } from 'node:net';
import type { Command } from 'commander';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

const timeout_ms = 90_000;

function parseMove(text: string): { node: string; primary_ip: string; secondary_ip?: string } {
  const [, node = '', primary_ip = '', secondary_ip] = /^([^=]+)=([^,]+)(?:,(.+))?$/.exec(text) ?? [];
  if (isIP(primary_ip) === 0 || isIP(secondary_ip ?? primary_ip) === 0)
    throw usageError(
      `${JSON.stringify(text)}: expected NODE=PRIMARY_IP or NODE=PRIMARY_IP,SECONDARY_IP`,
      'skein cluster renumber n1=198.51.100.1',
    );
  return { node, primary_ip, ...(secondary_ip === undefined ? {} : { secondary_ip }) };
}

async function renumber(session: Session, moves: readonly string[], force: boolean): Promise<void> {
  const done = await session.call('cluster.renumber', { nodes: moves.map(parseMove), force }, { timeout_ms });
  if (session.globals.json) return session.printJson(done);
  for (const { name, primary_ip, secondary_ip } of done.nodes) {
    const secondary = secondary_ip === primary_ip ? '' : ` and the secondary IP ${secondary_ip}`;
    const unchecked = done.unreachable.includes(name) ? ' It did not answer there.' : '';
    session.print(`Node ${name} now has the primary IP ${primary_ip}${secondary}.${unchecked}`);
  }
  session.terminal.err(
    'If the master IP must change too: skein cluster rename --master-ip ADDRESS CLUSTER\n',
  );
}

export function registerRenumber(cluster: Command, wrap: Wrap): void {
  addExamples(
    cluster.command('renumber'),
    'skein cluster renumber n1=198.51.100.1 n2=198.51.100.2 n3=198.51.100.3',
    { note: 'With a new secondary IP', line: 'skein cluster renumber n1=198.51.100.1,203.0.113.1' },
  )
    .description('record new IP addresses of several nodes, even if the change has cost the quorum')
    .argument('<node=address...>')
    .option(
      '-f, --force',
      'also record addresses that a host does not have yet, or at which it does not answer',
    )
    .action(
      wrap((session, moves: string[], options: { readonly force?: boolean }) =>
        renumber(session, moves, options.force === true),
      ),
    );
}

/** `skein firewall check`: explains what the security groups do with a connection. */

import type { Command } from 'commander';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

const withAddress = (label: string, address: string | null): string =>
  label === address ? label : `${label} (${address ?? 'no recorded address'})`;

async function check(
  session: Session,
  from: string,
  to: string,
  protocol: string,
  port: string | undefined,
): Promise<void> {
  const is_number = /^\d{1,5}$/.test(port ?? '') && !/icmp|^(1|58)$/i.test(protocol);
  const answer = await session.call('firewall.check', {
    from,
    to,
    protocol,
    ...(port && (is_number ? { port: Number(port) } : { service: port })),
  });
  if (session.globals.json) return session.printJson(answer);
  for (const path of answer.paths) {
    const ends = `from ${withAddress(path.from, path.source)} to ${withAddress(path.to, path.destination)}`;
    session.print(`${path.allowed ? 'Allowed' : 'Dropped'}: ${path.family} ${ends}`);
    session.printLines(path.steps.map(({ reason }) => `  ${reason}`));
    if (path.steps.length === 0) session.print('  neither address belongs to an instance');
  }
}

export function registerCheck(firewall: Command, wrap: Wrap): void {
  addExamples(firewall.command('check'), 'skein firewall check db1 web1 tcp 22', {
    note: 'From an outside address to the second NIC',
    line: 'skein firewall check 198.51.100.7 web1:1 icmp',
  })
    .description('show whether a connection is allowed, and by which rule')
    .argument('<from>', 'an instance, INSTANCE:NIC or an IP address')
    .argument('<to>', 'an instance, INSTANCE:NIC or an IP address')
    .argument('<protocol>', 'such as tcp, udp or icmp')
    .argument('[port]', 'the destination port of tcp or udp, or an ICMP type (default: echo-request)')
    .action(wrap(check));
}

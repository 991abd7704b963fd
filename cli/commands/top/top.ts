/** `skein top`: shows the resource usage of nodes and instances. It also works without a quorum. */
import { Option } from 'commander';
import type { Usage } from '../../../src/node/services/api/api-types.ts';
import { parseWhole } from '../../options/key-values.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { showLive } from './top-live.ts';
import { type Order, orders, sorted, topLines } from './top-screen.ts';

interface TopOptions {
  readonly once?: boolean;
  readonly sort: Order;
  readonly interval: string;
  readonly node?: string;
}

const max_interval_s = 3_600;

/**
 * Returns the usage of one node and its instances, or all usage if no node is given.
 * @param node the node's full name, or the part before its first dot
 */
function ofNode(usage: Usage, node: string | undefined): Usage {
  if (node === undefined) return usage;
  const isMeant = (name: string): boolean => name === node || name.startsWith(`${node}.`);
  const [nodes, unreachable] = [
    usage.nodes.filter(({ name }) => isMeant(name)),
    usage.unreachable.filter(isMeant),
  ];
  if (nodes.length + unreachable.length === 0)
    throw usageError(`node "${node}" does not exist`, 'skein node list');
  return { ...usage, nodes, unreachable, instances: usage.instances.filter((row) => isMeant(row.node)) };
}

async function top(session: Session, options: TopOptions): Promise<void> {
  const interval_s = Math.min(max_interval_s, parseWhole(options.interval, '--interval', 1));
  const ask = async (): Promise<Usage> => ofNode(await session.call('usage', {}), options.node);
  if (session.terminal.out_is_tty && !options.once && !session.globals.json)
    return await showLive(session, ask, options.sort, interval_s * 1000);
  const usage = sorted(await ask(), options.sort);
  if (session.globals.json) session.printJson(usage);
  else for (const line of topLines(usage)) session.print(line);
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('top'), 'skein top', {
    note: 'Print the guests of one host once, those with the most disk traffic first',
    line: 'skein top --once --node host2 --sort disk',
  })
    .description('show the CPU, memory, disk and network use of nodes and instances, live')
    .option('--once', 'print the figures once and exit (default if the output is not a terminal)')
    .addOption(new Option('--sort <order>', 'what to sort the instances by').choices(orders).default('cpu'))
    .option('--node <node>', 'show only this node and its instances')
    .option('--interval <seconds>', 'time between updates', '2')
    .action(wrap(top));
};

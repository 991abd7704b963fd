/** `skein network`: networks, the addresses that instances are given, and where they are connected. */
import type { Command } from 'commander';
import type { OpInput } from '../../src/config/model.ts';
import { collect } from '../options/collect.ts';
import { parseKeyValues } from '../options/key-values.ts';
import { printInfo } from '../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../output/list.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Register, Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';
import { registerTags } from './tag.ts';

interface NetworkOptions extends SubmitOptions {
  readonly network?: string;
  readonly gateway?: string;
  readonly network6?: string;
  readonly gateway6?: string;
  readonly macPrefix?: string;
  readonly addReservedIps?: readonly string[];
  readonly removeReservedIps?: readonly string[];
  readonly conflictsCheck?: boolean;
  readonly tags?: string;
}

interface ConnectOptions extends SubmitOptions {
  readonly nicParameters?: string;
  readonly conflictsCheck: boolean;
}

const commaList = (texts: readonly string[]): readonly string[] =>
  texts.flatMap((text) => text.split(',')).filter((part) => part !== '');

/** What `add` and `modify` have in common; what was not given is left out. */
function parametersOf(options: NetworkOptions): Record<string, unknown> {
  const { network, gateway, network6, gateway6, macPrefix: mac_prefix, addReservedIps } = options;
  const add_reserved_ips = addReservedIps && commaList(addReservedIps);
  const given = { network, gateway, network6, gateway6, mac_prefix, add_reserved_ips };
  return Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
}

export function networkAddOp(name: string, options: NetworkOptions): OpInput {
  if (options.network === undefined && options.network6 === undefined)
    throw usageError('no addresses were given', '--network 10.0.0.0/24, --network6 2001:db8::/64, or both');
  return {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: name,
    ...parametersOf(options),
    ...(options.conflictsCheck === false ? { conflicts_check: false } : {}),
    ...(options.tags === undefined ? {} : { tags: commaList([options.tags]) }),
  };
}

export function networkModifyOp(name: string, options: NetworkOptions): OpInput {
  const { removeReservedIps } = options;
  const changes = {
    ...parametersOf(options),
    ...(removeReservedIps && { remove_reserved_ips: commaList(removeReservedIps) }),
  };
  if (Object.keys(changes).length === 0)
    throw usageError(`nothing to change on ${name} was given`, '--gateway 10.0.0.1 or --help');
  return { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: name, ...changes };
}

/** The groups named, or all. */
async function groupsOf(session: Session, names: readonly string[]): Promise<readonly string[]> {
  if (names.length > 0) return names;
  return (await session.query('group', [], false, ['name'])).map(({ name }) => String(name));
}

async function connect(session: Session, network: string, groups: string[], options: ConnectOptions) {
  const {
    mode = 'bridged',
    link = 'br0',
    vlan = '',
    ...rest
  } = parseKeyValues(options.nicParameters ?? '', '--nic-parameters');
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined)
    throw usageError(
      `--nic-parameters: "${unknown}" is not known`,
      '--nic-parameters mode=bridged,link=br0,vlan=',
    );
  const jobs = (await groupsOf(session, groups)).map((group): readonly OpInput[] => [
    {
      OP_ID: 'OP_NETWORK_CONNECT',
      group_name: group,
      network_name: network,
      network_mode: mode,
      network_link: link,
      network_vlan: vlan,
      ...(options.conflictsCheck ? {} : { conflicts_check: false }),
    },
  ]);
  return submitJobs(session, jobs, options);
}

async function disconnect(session: Session, network: string, groups: string[], options: SubmitOptions) {
  const jobs = (await groupsOf(session, groups)).map((group): readonly OpInput[] => [
    { OP_ID: 'OP_NETWORK_DISCONNECT', group_name: group, network_name: network },
  ]);
  return submitJobs(session, jobs, options);
}

const addresses = 'A, A-B or A/LENGTH, with commas; may be repeated';

function addAddressOptions(command: Command, unset: string): Command {
  return addSubmitOptions(command)
    .option('--gateway <address>', `IPv4 gateway${unset}`)
    .option('--network6 <prefix>', `IPv6 addresses, such as 2001:db8::/64${unset}`)
    .option('--gateway6 <address>', `IPv6 gateway${unset}`)
    .option('-m, --mac-prefix <prefix>', `of the MAC addresses in it, such as aa:00:07${unset}`)
    .option('--add-reserved-ips <addresses>', `no instance is to be given these: ${addresses}`, collect);
}

function registerChanges(network: Command, wrap: Wrap): void {
  addAddressOptions(network.command('add'), '')
    .alias('create')
    .description('make a network of IPv4 addresses, IPv6 addresses or both')
    .argument('<new-name>')
    .option('--network <prefix>', 'IPv4 addresses, such as 10.0.0.0/24')
    .option('--no-conflicts-check', 'do not reserve the addresses of hosts')
    .option('--tags <tags>', 'a,b')
    .action(
      wrap((session, name: string, options: NetworkOptions) =>
        submitJobs(session, [[networkAddOp(name, options)]], options),
      ),
    );
  addAddressOptions(network.command('modify'), '; none: take it away')
    .description('change gateways, IPv6 addresses, MAC prefix and reserved addresses')
    .argument('<network>')
    .option('--remove-reserved-ips <addresses>', `instances may be given these again: ${addresses}`, collect)
    .action(
      wrap((session, name: string, options: NetworkOptions) =>
        submitJobs(session, [[networkModifyOp(name, options)]], options),
      ),
    );
  addSubmitOptions(network.command('rename'))
    .description('give a network another name')
    .argument('<network>')
    .argument('<new-name>')
    .action(
      wrap((session, network_name: string, new_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_NETWORK_RENAME', network_name, new_name }]], options),
      ),
    );
  addSubmitOptions(network.command('remove'))
    .description('remove a network that is not connected')
    .argument('<network>')
    .option('-f, --force', 'as without it: a network that is connected is never removed')
    .action(
      wrap((session, network_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_NETWORK_REMOVE', network_name }]], options),
      ),
    );
  addSubmitOptions(network.command('connect'))
    .description('let instances of node groups be in a network; of all groups if none is named')
    .argument('<network>')
    .argument('[groups...]')
    .option('--nic-parameters <params>', 'how they reach it there (default: mode=bridged,link=br0)')
    .option('--no-conflicts-check', 'do not look for instances that have its addresses without being in it')
    .action(wrap(connect));
  addSubmitOptions(network.command('disconnect'))
    .description('undo connect; refused while instances of the group are in the network')
    .argument('<network>')
    .argument('[groups...]')
    .action(wrap(disconnect));
}

export const register: Register = (program, wrap) => {
  const network = program.command('network').description('networks and their addresses');
  registerChanges(network, wrap);
  addListOptions(network.command('list'))
    .description('table of networks')
    .argument('[networks...]')
    .action(
      wrap((session, names: string[], options: ListOptions) => printList(session, 'network', names, options)),
    );
  addListFields(network, wrap, 'network');
  network
    .command('info')
    .alias('show')
    .description('everything about networks')
    .argument('[networks...]')
    .option('--stale', 'answer from this node’s own copy')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        printInfo(session, 'network', names, true, options.stale === true),
      ),
    );
  registerTags(network, wrap, 'network');
};

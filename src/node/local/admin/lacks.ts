/**
 * Finds things that the configuration relies on but that are missing on this host: the links of NICs (such as
 * bridges), OS definitions, and the out-of-band programs that switch the power of other nodes.
 */

import { default_nicparams } from '../../../config/defaults.ts';
import { nicLink } from '../../../config/firewall/nic-link.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Nic } from '../../../config/model.ts';
import { type RateParams, ratesIn } from '../../../config/networks/nic-rates.ts';
import { switchOfNode } from '../../../config/nodes/node-switch.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { Bridges, NicLink } from '../../../drivers/network/types.ts';
import { takesParameter } from '../../../drivers/os/os-definition.ts';
import { bmc_programs } from '../../../drivers/power/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { clusterOf, needGroup, needNode } from '../../../ops/opcodes/common/lookup.ts';
import type { NodeVerifyReport } from '../../../ops/verbs/host-verbs.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { switchProblem } from '../guests/host-switch.ts';

/** @throws DriverError when a NIC cannot be connected here */
export async function checkLink(
  { drivers, measures }: ActionWorld,
  hypervisor: string,
  nic: NicLink & RateParams,
  listed?: Bridges,
): Promise<void> {
  // Ganeti checks bridges even for a hypervisor that connects no NICs.
  if (!hypervisorHas(hypervisor, 'network') && nic.mode !== 'bridged') return;
  const driver = drivers.network.get(nic.mode);
  if (driver !== undefined && nic.mode !== 'user' && hypervisorHas(hypervisor, 'qemu'))
    measures.facts?.checkTun();
  const rates = ratesIn(nic);
  // A hypervisor that connects no NICs needs no packet filter or DHCP server either.
  const { filtered: _filtered, dhcp: _dhcp, ...plain } = nic;
  const link = hypervisorHas(hypervisor, 'network') ? nic : plain;
  if (driver !== undefined) return driver.check({ ...link, ...(rates && { rates }) }, listed);
  throw new DriverError(
    'unsupported',
    nic.mode === ''
      ? 'the network of a NIC is not connected to the group of this node'
      : `NIC mode "${nic.mode}": expected one of ${[...drivers.network.keys()].join(', ')}`,
  );
}

/**
 * Returns why the OS definition (`NAME` or `NAME+VARIANT`) cannot be installed on this node with the named
 * parameters, or null if it can be installed.
 */
export async function osProblem(
  { drivers }: ActionWorld,
  os: string,
  parameters: readonly string[] = [],
): Promise<string | null> {
  const [name = '', variant = ''] = os.split('+');
  const definitions = await drivers.os.list();
  const definition = definitions.find((candidate) => candidate.name === name);
  if (!definition)
    return `OS "${name}" is not installed on this node; available: ${definitions.map((known) => known.name).join(', ') || 'none'}`;
  if (!definition.valid) return `OS "${name}" is not usable: ${definition.reason}`;
  const taken = definition.parameters.map((one) => one.name);
  const unknown = parameters.find((key) => !takesParameter(definition, key));
  if (unknown !== undefined)
    return `OS "${name}" has no parameter "${unknown}"; available: ${taken.join(', ') || 'none'}`;
  if (variant === '' || definition.variants.includes(variant)) return null;
  return `OS "${name}" has no variant "${variant}"; available: ${definition.variants.join(', ') || 'none'}`;
}

/** Returns whether the OS definition is untrusted, which means that it runs in a helper guest. */
export async function isUntrusted({ drivers }: ActionWorld, os: string): Promise<boolean> {
  const [wanted] = os.split('+');
  return (await drivers.os.list()).some(({ name, untrusted }) => name === wanted && untrusted);
}

/**
 * Returns a message for each NIC link that this host cannot provide. It covers all instances of the node's
 * group, because a failover may bring them here. Each link is checked once.
 */
async function lackedLinks(world: ActionWorld, listed?: Bridges): Promise<readonly string[]> {
  const { state } = world;
  const cluster = clusterOf(state);
  const group = needGroup(state, needNode(state, world.node_uuid).group);
  const keyOf = (hypervisor: string, nic: NicLink & RateParams) =>
    `${hypervisor} ${nic.mode} ${nic.link} ${nic.vlan === ''} ${nic.filtered} ${nic.dhcp} ${Object.keys(ratesIn(nic) ?? {})}`;
  const seen = new Set<string>();
  const found: string[] = [];
  let last: ({ readonly hypervisor: string } & Pick<Nic, 'network' | 'nicparams'>) | undefined;
  for (const { name, nics, owner, hypervisor } of state.list('instances')) {
    if (state.get('nodes', owner.node)?.group !== group.uuid) continue;
    for (const own of nics) {
      // A shortcut: in a large cluster, most NICs have the same settings as the previous NIC.
      if (
        hypervisor === last?.hypervisor &&
        own.network === last.network &&
        sameData(own.nicparams, last.nicparams)
      )
        continue;
      last = { hypervisor, network: own.network, nicparams: own.nicparams };
      const nic = nicLink(state, own, group);
      const key = keyOf(hypervisor, nic);
      if (seen.has(key)) continue;
      seen.add(key);
      await checkLink(world, hypervisor, nic, listed).catch((error: Error) =>
        found.push(`cannot connect instances such as ${name}: ${error.message}`),
      );
    }
  }
  // Also check the default link, which new instances get unless they specify another.
  const usual = { ...default_nicparams, ...cluster.nicparams };
  const [hypervisor = ''] = cluster.enabled_hypervisors;
  if (!seen.has(keyOf(hypervisor, usual)))
    await checkLink(world, hypervisor, usual).catch((error: Error) =>
      found.push(
        `cannot connect new instances to the default link: ${error.message}${error instanceof DriverError && error.hint ? ` (${error.hint})` : ''}`,
      ),
    );
  return found;
}

async function lackedOs(world: ActionWorld): Promise<readonly string[]> {
  const own = world.state.find('instances', `owner ${world.node_uuid}`).filter(({ os }) => os !== '');
  const found: string[] = [];
  for (const [os, name] of new Map(own.map((instance) => [instance.os, instance.name]))) {
    const problem = await osProblem(world, os).catch((error: Error) => error.message);
    if (problem !== null) found.push(`cannot install instances such as ${name}: ${problem}`);
  }
  return found;
}

/**
 * Returns the out-of-band programs that are missing on this host. It covers the programs of all nodes,
 * because this node may become the leader and then have to power any node off.
 */
export async function lackedOobPrograms({ state, measures }: ActionWorld): Promise<readonly string[]> {
  const paths = state
    .list('nodes')
    .flatMap((node) =>
      node.bmc
        ? bmc_programs[node.bmc.protocol]
        : oobProgram(fillNdParams(clusterOf(state), needGroup(state, node.group), node)),
    );
  const found: string[] = [];
  for (const path of new Set(paths)) if (path !== '' && !(await measures.isProgram(path))) found.push(path);
  return found;
}

/** Collects everything that is missing on this host, for `cluster verify`. */
export async function lacksOf(
  world: ActionWorld,
  listed?: Bridges,
): Promise<NonNullable<NodeVerifyReport['lacks']>> {
  const node = world.state.get('nodes', world.node_uuid);
  const no_switch = await switchProblem(world.drivers, switchOfNode(world.state, world.node_uuid));
  const guest_networks = world.drivers.guest_networks?.problems.list() ?? [];
  const broken_nics = world.drivers.guest_networks?.problems.brokenNics() ?? [];
  return {
    ...(broken_nics.length > 0 && { broken_nics }),
    ...(guest_networks.length > 0 && { guest_networks }),
    links: [
      ...(no_switch === null ? [] : [`cannot set up its switch: ${no_switch}`]),
      ...(node?.vm_capable ? await lackedLinks(world, listed) : []),
    ],
    os: await lackedOs(world),
    oob_programs: node?.master_capable ? await lackedOobPrograms(world) : [],
  };
}

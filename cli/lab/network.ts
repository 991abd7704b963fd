/**
 * Builds the network of a lab (a test cluster on one machine) from network namespaces. One namespace holds a
 * bridge that acts as the switch. Each host has a namespace with its own bridge br0, which a veth pair
 * connects to the switch. One more namespace is for a client. Nothing outside this lab's namespaces is
 * changed.
 */

import { existsSync, readdirSync } from 'node:fs';
import { seconds } from '../../src/text/quantities.ts';
import { CliError } from '../runtime/exit-status.ts';
import { forEachLimited } from './each.ts';
import { type NodeLayout, namespaceFile, namespaceName } from './layout.ts';
import type { Cut, LabRecord } from './record.ts';
import { runTool, ToolError } from './run-tool.ts';

const table = 'bridge skein_lab';
/**
 * Many hosts are set up in parallel, because each mostly waits for the kernel, which may take a second to
 * notice that a link is up.
 */
const hosts_at_once = 32;

function inNamespace(namespace: string, lines: readonly string[]): Promise<string> {
  return runTool(['ip', '-n', namespace, '-batch', '-'], { input: `${lines.join('\n')}\n` });
}

export function switchNamespace(record: Pick<LabRecord, 'hash'>): string {
  return namespaceName(record.hash, 'sw');
}

/** Returns the existing namespaces of a lab, even if the lab was only partly created. */
export function labNamespaces(hash: string): readonly string[] {
  if (!existsSync('/run/netns')) return [];
  return readdirSync('/run/netns').filter((name) => name.startsWith(`sk${hash}-`));
}

async function addNamespace(namespace: string): Promise<boolean> {
  if (existsSync(namespaceFile(namespace))) return false;
  await runTool(['ip', 'netns', 'add', namespace]);
  return true;
}

async function deleteLink(namespace: string, link: string): Promise<void> {
  try {
    await runTool(['ip', '-n', namespace, 'link', 'del', link]);
  } catch (error) {
    if (!(error instanceof ToolError && /Cannot find device/.test(error.stderr))) throw error;
  }
}

async function links(namespace: string): Promise<readonly string[]> {
  const text = await runTool(['ip', '-n', namespace, '-j', 'link', 'show']);
  return (JSON.parse(text) as { ifname: string }[]).map(({ ifname }) => ifname);
}

/** Creates the missing parts of the network. Namespaces that are complete are left unchanged. */
export async function ensureNetwork(record: LabRecord): Promise<void> {
  const sw = switchNamespace(record);
  await addNamespace(sw);
  if (!(await links(sw)).includes('sw0')) {
    await inNamespace(sw, ['link set lo up', 'link add sw0 type bridge mcast_snooping 0', 'link set sw0 up']);
  }
  await forEachLimited(record.nodes, hosts_at_once, async (node) => {
    if (node.namespace !== null) await ensureHost(sw, node.namespace, node);
  });
  if (record.client === null) return;
  const { namespace, address } = record.client;
  await addNamespace(namespace);
  if ((await links(namespace)).includes('up0')) return;
  await deleteLink(sw, 'pcl');
  await inNamespace(namespace, [
    'link set lo up',
    `link add up0 type veth peer name pcl netns ${sw}`,
    'link set up0 up',
    `addr add ${address}/24 dev up0`,
    `addr add fd77::250/64 dev up0 nodad`,
  ]);
  await inNamespace(sw, ['link set pcl master sw0', 'link set pcl up']);
  await untilForwarding(sw, 'pcl');
}

async function ensureHost(sw: string, namespace: string, node: NodeLayout): Promise<void> {
  await addNamespace(namespace);
  const present = await links(namespace);
  if (present.includes('up0') && present.includes('br0')) return;
  for (const link of ['up0', 'br0']) if (present.includes(link)) await deleteLink(namespace, link);
  await deleteLink(sw, node.port);
  await inNamespace(namespace, [
    'link set lo up',
    `link add br0 address ${node.mac} type bridge mcast_snooping 0`,
    `link add up0 type veth peer name ${node.port} netns ${sw}`,
    'link set br0 up',
    'link set up0 master br0',
    'link set up0 up',
    ...addressLines(node),
  ]);
  await inNamespace(sw, [`link set ${node.port} master sw0`, `link set ${node.port} up`]);
  await untilForwarding(sw, node.port);
  await untilForwarding(namespace, 'up0');
}

function addressLines(node: NodeLayout): readonly string[] {
  return [`addr add ${node.address}/24 dev br0`, `addr add ${node.address6}/64 dev br0 nodad`];
}

/**
 * Resets the host's network as a reboot would. It removes the guests' interfaces and any added addresses,
 * such as the master IP.
 */
export async function resetHostNetwork(node: NodeLayout): Promise<void> {
  if (node.namespace === null) return;
  for (const link of await links(node.namespace)) {
    if (!['lo', 'br0', 'up0'].includes(link)) await deleteLink(node.namespace, link);
  }
  await inNamespace(node.namespace, ['addr flush dev br0', ...addressLines(node)]);
}

/**
 * Sets the host's port on the switch up or down. When setting it up, it waits until both ends forward
 * packets, which may take the kernel a second.
 */
export async function setPort(record: LabRecord, node: NodeLayout, up: boolean): Promise<void> {
  if (node.namespace === null) return;
  const sw = switchNamespace(record);
  await inNamespace(sw, [`link set ${node.port} ${up ? 'up' : 'down'}`]);
  if (!up) return;
  await untilForwarding(sw, node.port);
  await untilForwarding(node.namespace, 'up0');
}

/** Takes the ports of several hosts down with one command. */
export async function setPortsDown(record: LabRecord, nodes: readonly NodeLayout[]): Promise<void> {
  if (!record.namespaces) return;
  await inNamespace(
    switchNamespace(record),
    nodes.map(({ port }) => `link set ${port} down`),
  );
}

const forwarding_timeout_ms = 5_000;

async function untilForwarding(namespace: string, port: string): Promise<void> {
  const deadline = Date.now() + forwarding_timeout_ms;
  for (;;) {
    const text = await runTool(['ip', '-n', namespace, '-j', '-d', 'link', 'show', 'dev', port]);
    const [link] = JSON.parse(text) as { linkinfo?: { info_slave_data?: { state?: string } } }[];
    const state = link?.linkinfo?.info_slave_data?.state;
    if (state === 'forwarding') return;
    if (Date.now() > deadline) {
      throw new CliError(
        `port ${port} of ${namespace} is not forwarding after ${seconds(forwarding_timeout_ms)} (state: ${state ?? 'not on a bridge'})`,
        'skein lab down, then skein lab up',
      );
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/**
 * The nftables rules for one-way cuts, with one set of ports for each direction. They have their own table,
 * so other rules in the switch's namespace are not affected.
 */
const rules = [
  `add table ${table}`,
  `add set ${table} cut_in { type ifname; }`,
  `add set ${table} cut_out { type ifname; }`,
  `add chain ${table} forward { type filter hook forward priority -200; policy accept; }`,
  `flush chain ${table} forward`,
  `add rule ${table} forward oifname @cut_in drop`,
  `add rule ${table} forward iifname @cut_out drop`,
];

function element(verb: 'add' | 'delete', set: 'cut_in' | 'cut_out', port: string): string {
  return `${verb} element ${table} ${set} { "${port}" }`;
}

/**
 * Applies a network cut. With `in`, no packet reaches the host. With `out`, no packet leaves it. With `both`,
 * its port is down.
 */
export async function setCut(record: LabRecord, node: NodeLayout, cut: Cut, powered: boolean): Promise<void> {
  const sw = switchNamespace(record);
  const one_way = cut === 'in' || cut === 'out';
  const known = one_way || existsTable(await listTables(sw));
  if (known) {
    const change = (set: 'cut_in' | 'cut_out', on: boolean): readonly string[] =>
      on
        ? [element('add', set, node.port)]
        : [element('add', set, node.port), element('delete', set, node.port)];
    const lines = [...rules, ...change('cut_in', cut === 'in'), ...change('cut_out', cut === 'out')];
    await nft(sw, ['-f', '-'], `${lines.join('\n')}\n`);
  }
  await setPort(record, node, powered && cut !== 'both');
}

function nft(namespace: string, args: readonly string[], input = ''): Promise<string> {
  return runTool(['nsenter', `--net=${namespaceFile(namespace)}`, '--', 'nft', ...args], { input });
}

function existsTable(text: string): boolean {
  return text.split('\n').includes(`table ${table}`);
}

/**
 * Lists the nftables tables. Returns '' if nft is not installed, in which case no one-way cut can have been
 * made.
 */
async function listTables(namespace: string): Promise<string> {
  try {
    return await nft(namespace, ['list', 'tables']);
  } catch (error) {
    if (error instanceof ToolError && /No such file/.test(error.stderr)) return '';
    throw error;
  }
}

/** Removes every namespace of the lab, which also deletes their interfaces. */
export async function removeNetwork(hash: string): Promise<void> {
  const lines = labNamespaces(hash).map((namespace) => `netns del ${namespace}\n`);
  await runTool(['ip', '-batch', '-'], { input: lines.join(''), timeout_ms: 120_000 });
}

/**
 * Fills a lab's configuration up to the size of a large cluster. The added nodes have no agents, and the
 * added instances are stopped.
 */
import { createHash, randomUUID } from 'node:crypto';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import type { Command } from '../src/config/commands.ts';
import { known_levels } from '../src/config/levels.ts';
import { parseDocument } from '../src/ganeti/document.ts';
import { planImport } from '../src/ganeti/import-plan.ts';
import { ganetiDocument } from '../src/ganeti/testing/document.ts';
import { createMesh } from '../src/mesh/libp2p-mesh.ts';
import type { JoinAnswer } from '../src/node/cluster/membership/join-server.ts';
import { parseJoinToken } from '../src/node/cluster/membership/join-token.ts';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { nowMs, until } from './clock.ts';

const timeout_ms = 60_000;
const env = {
  now_ms: nowMs,
  random: Math.random,
  after: (delay_ms: number, act: () => void) => {
    const timer = setTimeout(act, delay_ms);
    return () => clearTimeout(timer);
  },
  log: () => undefined,
};

interface Host {
  readonly name: string;
  readonly ip: string;
}

const addressesOf = ({ ip }: Host): readonly string[] => [`/ip4/${ip}/tcp/1820`];

/** Returns the Raft commands that add a host which will never connect. */
async function joining(host: Host, group: string): Promise<readonly Command[]> {
  const time = Date.now() / 1000;
  const secret_hash = createHash('sha256').update(host.name).digest('hex');
  const token = { id: host.name, secret_hash, expires: time + 600, group };
  const peer_id = peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toString();
  return [
    { type: 'token-add', time, ...token, master_capable: false, vm_capable: true },
    {
      type: 'node-join',
      time,
      token: host.name,
      secret_hash,
      peer_id,
      uuid: randomUUID(),
      name: host.name,
      addresses: addressesOf(host),
      primary_ip: host.ip,
      boot: 1,
      life: 'one',
    },
  ];
}

/**
 * Adds the hosts as nodes. The first host joins in the normal way. It then proposes the join commands for the
 * others, which works because members are trusted.
 */
async function addNodes(leader: LabNode, [first, ...others]: readonly Host[]): Promise<void> {
  if (!first) return;
  const wanted = { expires_s: 600, master_capable: false, vm_capable: true };
  const token = parseJoinToken((await leader.call('token.create', wanted)).token, Date.now());
  const peer = token.peers.find(({ addresses }) => addresses[0]?.includes(`/${leader.address}/`))!;
  const private_key = await generateKeyPair('Ed25519');
  const open = (self_member: number, listen: readonly string[]) =>
    createMesh({ private_key, self_member, listen, env, generation: Date.now() });
  const stranger = await open(0, []);
  const answer = (await stranger.requestJoin(
    peer.addresses,
    peer.peer_id,
    {
      token_id: token.id,
      secret: token.secret,
      name: first.name,
      addresses: addressesOf(first),
      primary_ip: first.ip,
      boot: 1,
      life: 'one',
      levels: known_levels,
    },
    timeout_ms,
  )) as JoinAnswer;
  await stranger.close();
  const mesh = await open(answer.member, addressesOf(first));
  try {
    mesh.setPeers(answer.peers);
    const { groups } = await leader.call('config.get', {});
    const commands = await Promise.all(others.map((host) => joining(host, groups[0]!.uuid)));
    const command = { type: 'batch', time: Date.now() / 1000, commands: commands.flat() };
    const { member } = answer.peers.find(({ peer_id }) => peer_id === peer.peer_id)!;
    await until('the leader to be connected', timeout_ms, 50, () => (mesh.isUp(member) ? true : null));
    await mesh.call(member, 'lead.propose', { command }, { timeout_ms });
  } finally {
    await mesh.close();
  }
}

/**
 * Grows the configuration to `nodes` nodes and `instances` instances. The lab's real nodes count as the first
 * nodes.
 */
export async function fill(lab: Lab, leader: LabNode, nodes: number, instances: number): Promise<void> {
  const document = ganetiDocument(nodes, instances);
  const hosts = (Object.values(document.nodes) as { name: string; primary_ip: string }[]).map((node, at) => {
    node.primary_ip = lab.nodes[at]?.address ?? `127.79.0.${at}`;
    return { name: node.name, ip: node.primary_ip };
  });
  await addNodes(leader, hosts.slice(lab.nodes.length));
  const client = await connectApi(leader.socket);
  try {
    const present = await client.call('config.get', {});
    const { steps } = planImport(parseDocument(JSON.stringify(document)), present);
    for (const { title, ops } of steps) {
      const { jobs } = await client.call('submit', { request_id: randomUUID(), jobs: [{ ops }] });
      const ended = await client.call('job.watch', { job: jobs[0]! }, { timeout_ms });
      if (ended.status !== 'success')
        throw new Error(`${title}: ${ended.status} ${JSON.stringify(ended.ops.map((op) => op.result))}`);
    }
  } finally {
    client.close();
  }
}

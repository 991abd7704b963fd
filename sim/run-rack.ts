/**
 * Simulates a large cluster of whole agents that loses a rack and must converge (docs/internals/mesh.md). It
 * is too slow for CI.
 *
 *     node sim/run-rack.ts [--nodes 1000] [--rack 40] [--guests 10] [--seed 1] [--trace]
 *
 * The rack holds the leader and a range of consecutive Raft members. Some hosts therefore lose both the peer
 * that forwards the Raft log to them and the neighbours that they are connected to. The guests are spread
 * over the rack. All oracles of sim/cluster apply, and the exit status is 1 if one of them fails.
 */
import { parseArgs } from 'node:util';
import type { ReplicaLimits } from '../src/consensus/index.ts';
import { createJoinToken, parseJoinToken } from '../src/node/cluster/membership/join-token.ts';
import { Acts } from './cluster/acts.ts';
import { Breach, SimCluster } from './cluster/cluster.ts';
import type { SimHost } from './cluster/host/sim-host.ts';
import { tooManyConnections } from './cluster/oracles/connections.ts';
import { notConverged } from './cluster/oracles/convergence.ts';
import type { HostHabits } from './cluster/world.ts';
import { Trace } from './kit/trace.ts';
import { createAct } from './scenarios/play.ts';
import { parseScenario } from './scenarios/scenario.ts';

const poll_ms = 500;
const phase_limit_ms = 300_000;
const voters = 7;
const register_batch = 4;
/**
 * The voters keep a short Raft log, so that new hosts load a snapshot. Replaying every join on every host
 * would take most of the run.
 */
const raft_limits = { compaction: { every_entries: 128, keep_entries: 64 } };

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1000' },
    rack: { type: 'string', default: '40' },
    guests: { type: 'string', default: '10' },
    seed: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
  },
});
const [nodes, rack_size] = [Number(values.nodes), Number(values.rack)];
const [guests, seed] = [Number(values.guests), Number(values.seed)];
if (
  ![nodes, rack_size, guests, seed].every((n) => Number.isSafeInteger(n) && n > 0) ||
  nodes < 2 * (rack_size + voters)
) {
  console.error(
    `The options must be positive whole numbers, and --nodes must be at least twice (--rack + ${voters}).`,
  );
  process.exit(2);
}

const defaults = parseScenario(
  JSON.stringify({ cluster: { nodes: 1, seed, lease: 'default' }, steps: [] }),
).cluster;
const trace = new Trace(60, values.trace ? (line) => console.log(line) : null);
/**
 * Each agent reads the Raft limits when it starts, so changing `habits` later affects only the hosts that
 * start afterwards.
 */
const habits: HostHabits & { raft_limits: Partial<ReplicaLimits> } = { ...defaults.habits, raft_limits };
const cluster = new SimCluster({ ...defaults, habits, nodes, trace, turn: setImmediate });

function report(what: string): void {
  const { user, system } = process.cpuUsage();
  const simulated = `${(cluster.time.now_ms / 1000).toFixed(1).padStart(6)} s simulated`;
  const cpu = `${((user + system) / 1e6).toFixed(0).padStart(4)} s of CPU`;
  const memory = `${(process.memoryUsage.rss() / 2 ** 20).toFixed(0).padStart(5)} MiB`;
  console.log(`${simulated}  ${cpu}  ${memory}  ${what}`);
}

/**
 * Advances virtual time until `problem` returns null.
 * @throws Breach on a timeout or a violation.
 */
async function reach(what: string, problem: () => string | null): Promise<void> {
  const end_ms = cluster.time.now_ms + phase_limit_ms;
  for (let found = problem(); found !== null; found = problem()) {
    if (cluster.time.now_ms > end_ms) throw new Breach(`expected that ${what}, but ${found}`);
    await cluster.run(poll_ms);
  }
  cluster.oracles.checkBounds(cluster.hosts);
  await cluster.run(0);
  report(what);
}

function guestsMissing(): string | null {
  const instances = cluster.leader()?.member.state.list('instances') ?? [];
  const running = instances.filter(({ uuid }) => cluster.oracles.hostsRunning(uuid).size === 1).length;
  return running === guests ? null : `${running} of ${guests} guests run`;
}

function chooseRack(): readonly SimHost[] {
  const from = Math.floor(nodes / 2);
  return [cluster.leader()!.host, ...cluster.hosts.slice(from, from + rack_size - 1)];
}

/**
 * Rewrites a join token so that it names only the voters. The original may name nodes that have not started
 * yet.
 */
function throughVoters(text: string): string {
  const token = parseJoinToken(text, 0);
  const peers = cluster.hosts
    .slice(0, voters)
    .map(({ peer_id, ip }) => ({ peer_id, addresses: [`/ip4/${ip}/tcp/1820`] }));
  return createJoinToken({ ...token, peers, secret: Buffer.from(token.secret, 'base64url') }).text;
}

/** The voters join as usual. The other hosts all become nodes first, and then start at the same moment. */
async function joinHosts(): Promise<void> {
  for (const host of cluster.hosts.slice(1, voters)) await cluster.join(host);
  habits.raft_limits = {};
  const rest = cluster.hosts.slice(voters);
  for (const host of rest) host.powerOn();
  await cluster.until('all agents', phase_limit_ms, () => rest.every(({ agent }) => agent?.up));
  const starts: (() => Promise<void>)[] = [];
  async function register({ agent }: SimHost): Promise<void> {
    const params = { expires_s: 3600, master_capable: true, vm_capable: true };
    const { token } = (await cluster.hosts[0]!.agent!.call('token.create', params)) as { token: string };
    starts.push(await agent!.register(throughVoters(token)));
  }
  for (let at = 0; at < rest.length; at += register_batch)
    await cluster.done(
      'hosts to join',
      phase_limit_ms,
      Promise.all(rest.slice(at, at + register_batch).map(register)),
    );
  report('all hosts are nodes');
  await cluster.done('all members to start', phase_limit_ms, Promise.all(starts.map((start) => start())));
}

async function main(): Promise<void> {
  await cluster.found();
  await joinHosts();
  await reach(`${nodes} hosts have joined`, () => notConverged(cluster));
  // Actions must begin at a whole millisecond.
  await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
  const acts = new Acts(cluster);
  const rack = chooseRack();
  for (let at = 0; at < guests; at += 1)
    acts.perform(createAct(`guest${at}`, rack[at % rack_size]!.name, 'mirror'));
  await reach(`${guests} guests run in the rack`, () => guestsMissing() ?? notConverged(cluster));
  for (const { name } of rack) acts.perform({ do: 'lose', host: name });
  await reach('another node leads', () => (cluster.leader() === null ? 'no node leads' : null));
  await reach('the guests run elsewhere', guestsMissing);
  await reach('the cluster has converged', () => notConverged(cluster) ?? tooManyConnections(cluster));
  const counts = cluster.members().map(({ host }) => cluster.links.network.connections(host.peer_id));
  const median = counts.toSorted((a, b) => a - b)[counts.length >> 1];
  console.log(
    `The median host has ${median} connections. Leaders elected: ${cluster.marks.count('new leader')}.`,
  );
}

try {
  await main();
} catch (error) {
  if (!(error instanceof Breach)) throw error;
  console.error([...trace.last(60), `FAIL: ${error.message}`].join('\n'));
  process.exitCode = 1;
}

/**
 * Pairs two labs whose hosts are network namespaces. Both have the same addresses, so their clients relay
 * through Unix sockets.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cliOk, type Lab } from '../../cluster/support.ts';

const first_port = 18_230;
const site_port = 1_823;

/** The relay program. It exits when its standard input closes or its namespace is removed. */
const relay_program = `
  const listening = JSON.parse(process.argv[1]).map(([from, to]) => events.once(net.createServer({ noDelay: true }, (near) => {
    stream.pipeline(near, net.connect({ ...to, noDelay: true }), near, () => near.destroy());
  }).listen(from), 'listening'));
  Promise.all(listening).then(() => console.log('ready'));
  process.stdin.resume().on('end', () => process.exit());`;

const socketOf = (lab: Lab, at: number) => ({ path: `${lab.dir}/link${at}` });

/** Resolves to the addresses at which `lab` reaches the nodes of `other`. */
async function startRelay(lab: Lab, other: Lab): Promise<string> {
  const { namespace, address: host } = lab.client!;
  const routes = [
    ...lab.nodes.map(({ address }, at) => [socketOf(lab, at), { host: address, port: site_port }]),
    ...other.nodes.map((_node, at) => [{ host, port: first_port + at }, socketOf(other, at)]),
  ];
  const argv = [
    `--net=/run/netns/${namespace}`,
    '--',
    process.execPath,
    '-e',
    relay_program,
    JSON.stringify(routes),
  ];
  const relay = spawn('nsenter', argv, { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(relay.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
  return other.nodes.map((_node, at) => `${host}:${first_port + at}`).join();
}

/** The sites call each other `prod` and `dr`. */
export async function pairLabs(prod: Lab, dr: Lab): Promise<void> {
  const input = await cliOk(prod, 'n1', ['site', 'add', 'dr', '--advertise', await startRelay(dr, prod)]);
  const join = ['site', 'join', 'prod', '--token-file', '-', '--advertise', await startRelay(prod, dr)];
  await cliOk(dr, 'n1', join, { input });
}

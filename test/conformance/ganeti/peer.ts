/**
 * A common interface to Ganeti and Skein, so that the comparison sends API calls and commands to both in the
 * same way.
 */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type RequestOptions, request } from 'node:https';
import { join } from 'node:path';
import { hostEnvironment } from '../../../cli/lab/host.ts';
import type { LabNode } from '../../../cli/lab/lab.ts';
import { installed } from '../../cluster/installation.ts';
import { type Lab, submitAndWait, waitUntil } from '../../cluster/support.ts';
import { type CommandResult, type RealGaneti, runToEnd } from './real-ganeti.ts';

export interface ApiCall {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  /** A raw body that is sent unchanged instead of `body`, and its content type. */
  readonly text?: string;
  readonly type?: string;
  /**
   * The caller. The default is a user with write access. `nobody` sends no credentials, and `stranger` sends
   * an unknown name.
   */
  readonly user?: 'reader' | 'nobody' | 'stranger';
}

export interface ApiAnswer {
  readonly status: number;
  readonly body: unknown;
}

/** Runs one of Ganeti's commands until it exits. */
export type RunCommand = (argv: readonly string[]) => Promise<CommandResult>;

export interface Peer {
  readonly name: 'Ganeti' | 'Skein';
  ask(call: ApiCall): Promise<ApiAnswer>;
  run: RunCommand;
}

const timeout_ms = 120_000;
/** The address and the directory that boot.sh gives to Ganeti. */
const ganeti_address = '10.77.0.1';
const ganeti_dir = '/srv/ganeti';

export function askAt(
  where: RequestOptions,
  { method, path, body, text, type, user }: ApiCall,
): Promise<string[]> {
  const sent = text ?? (body === undefined ? '' : JSON.stringify(body));
  const headers: Record<string, string> = { 'content-length': String(Buffer.byteLength(sent)) };
  if (sent !== '') headers['content-type'] = type ?? 'application/json';
  if (user !== 'nobody')
    headers['authorization'] = `Basic ${Buffer.from(`${user ?? 'writer'}:pw`).toString('base64')}`;
  return new Promise((resolve, reject) => {
    const options = { ...where, method, path, headers, rejectUnauthorized: false, timeout: timeout_ms };
    const asked = request(options, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', () =>
        resolve([String(response.statusCode), Buffer.concat(chunks).toString('utf8')]),
      );
    });
    asked.on('timeout', () => asked.destroy(new Error(`${method} ${path}: no answer`)));
    asked.on('error', reject);
    asked.end(sent);
  });
}

const answerOf = ([status, text = '']: readonly string[]): ApiAnswer => ({
  status: Number(status),
  body: text === '' ? null : JSON.parse(text),
});

export function ganetiPeer(real: RealGaneti): Peer {
  return {
    name: 'Ganeti',
    ask: async (call) => answerOf(await askAt({ socketPath: real.rapi_socket }, call)),
    run: (argv) => real.run(argv, timeout_ms),
  };
}

/**
 * Returns a function that runs Ganeti's commands against a lab node. The commands are links to `bin/skein`.
 */
export function ganetiPrograms(lab: Lab, node: LabNode): RunCommand {
  const dir = join(lab.dir, `programs-${node.name}`);
  const env = { ...hostEnvironment(node), SKEIN_SOCKET: node.socket };
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir);
  for (const noun of [
    'cluster',
    'node',
    'group',
    'instance',
    'backup',
    'os',
    'job',
    'network',
    'filter',
    'debug',
  ])
    symlinkSync(installed('skein'), join(dir, `gnt-${noun}`));
  return ([program = '', ...args]) =>
    runToEnd([join(dir, program), ...args], timeout_ms, { env, cwd: lab.dir });
}

/**
 * Configures the first node of a lab to resemble the real Ganeti as closely as possible. The lab must not use
 * network namespaces.
 */
export async function skeinPeer(lab: Lab): Promise<Peer> {
  const [node] = lab.nodes;
  if (!node) throw new Error('a lab without nodes');
  mkdirSync(join(node.data_dir, 'rapi'), { recursive: true });
  writeFileSync(join(node.data_dir, 'rapi', 'users'), 'writer pw write\nreader pw read\n', { mode: 0o600 });
  // Routed NICs need no bridge.
  const nicparams = { mode: 'routed', link: 'main' };
  const job = await submitAndWait(lab, node.name, { OP_ID: 'OP_CLUSTER_SET_PARAMS', nicparams });
  if (job.status !== 'success') throw new Error(`the lab does not take ${JSON.stringify(nicparams)}`);
  // Replace the lab's address and directory with Ganeti's, so that they do not count as differences.
  const alike = (text: string): string =>
    text.replaceAll(node.address, ganeti_address).replaceAll(lab.dir, ganeti_dir);
  const ask = async (call: ApiCall): Promise<ApiAnswer> =>
    answerOf((await askAt({ host: node.address, port: 5080 }, call)).map(alike));
  await waitUntil(
    () => ask({ method: 'GET', path: '/version' }).catch(() => null),
    'the remote API to answer',
  );
  const run = ganetiPrograms(lab, node);
  return {
    name: 'Skein',
    ask,
    run: async (argv) => {
      const result = await run(argv);
      return { ...result, stdout: alike(result.stdout) };
    },
  };
}

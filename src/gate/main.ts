/**
 * The entry point of the disk gate, the process on each node that replicates the writes of mirrored disks. It
 * knows only its arguments and the commands of the node's agent, and stores no configuration. It ends on
 * SIGTERM. Writes to its mirrored disks then stall until the agent has configured a new gate.
 */
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { createRealEnv } from '../runtime/real-env.ts';
import { fast_path_problem } from './fast-path.ts';
import { type GateOptions, startGate } from './gate.ts';
import type { Address } from './replica-server.ts';
import { tlsIdentity } from './tls-identity.ts';

const usage =
  'usage: gate --control PATH --cert FILE --key FILE [--listen ADDRESS:PORT] [--fd N=PATH]...\n' +
  '  --control PATH         unix socket for commands\n' +
  '  --cert FILE --key FILE PEM, Ed25519 or ECDSA; the identity shown to other gates\n' +
  '  --listen ADDRESS:PORT  where the gates of other nodes connect; without it no replicas are held here\n' +
  '  --fd N=PATH            descriptor N listens on the socket at PATH: use it instead of creating the socket\n';

const exit_usage = 2;

class UsageError extends Error {}

/** @throws UsageError */
function parseOptions(argv: readonly string[]): Omit<GateOptions, 'env'> {
  const { values } = readArguments(argv);
  const { control, cert, key, listen, fd = [] } = values;
  if (control === undefined || cert === undefined || key === undefined)
    throw new UsageError('expected --control, --cert and --key');
  let identity: GateOptions['identity'];
  try {
    identity = tlsIdentity(readFileSync(cert, 'utf8'), readFileSync(key, 'utf8'), `${cert}, ${key}`);
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  return {
    control: resolve(control),
    listen: listen === undefined ? null : parseAddress(listen),
    identity,
    inherited: new Map(fd.map(parseDescriptor)),
  };
}

function readArguments(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      options: {
        control: { type: 'string' },
        cert: { type: 'string' },
        key: { type: 'string' },
        listen: { type: 'string' },
        fd: { type: 'string', multiple: true },
      },
    });
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function parseAddress(text: string): Address {
  const match = /^(.*):(\d{1,5})$/.exec(text);
  const host = match?.[1]?.replace(/^\[(.*)\]$/, '$1') ?? '';
  const port = Number(match?.[2]);
  if (isIP(host) === 0 || port > 65535)
    throw new UsageError(`--listen "${text}": expected ADDRESS:PORT, an IPv6 address in brackets`);
  return { host, port };
}

function parseDescriptor(text: string): [string, number] {
  const match = /^(\d{1,6})=(\/.+)$/.exec(text);
  const fd = Number(match?.[1]);
  if (match?.[2] === undefined || fd < 3)
    throw new UsageError(`--fd "${text}": expected N=PATH, N from 3, PATH absolute`);
  return [match[2], fd];
}

async function run(): Promise<void> {
  const env = createRealEnv('gate');
  // Unlike the process that fences guests, the gate has no deadline that must expire while the host is
  // suspended. It may therefore use a clock that stops meanwhile, which needs no system call.
  const gate = await startGate({
    ...parseOptions(process.argv.slice(2)),
    env: { ...env, now_ms: () => performance.now() },
  });
  env.log('info', 'gate started', { pid: process.pid, listen: gate.listen });
  if (fast_path_problem !== null)
    env.log('warn', 'mirrored disks are slower, because the fast path cannot be loaded', {
      error: fast_path_problem,
    });
  const end = () => void gate.close().then(() => process.exit(0));
  process.on('SIGTERM', end);
  process.on('SIGINT', end);
}

// If the reader of the log has gone, the write error must not end the gate, which would stall the guests.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
if (process.argv.includes('--help')) {
  process.stdout.write(usage);
} else {
  run().catch((error: Error) => {
    const is_usage = error instanceof UsageError;
    process.stderr.write(`gate: ${error.message}\n${is_usage ? usage : ''}`);
    process.exit(is_usage ? exit_usage : 1);
  });
}

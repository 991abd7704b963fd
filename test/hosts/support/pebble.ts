/** Debian's ACME test server and a DNS server for it, in the namespace of a lab's client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { namespaceFile } from '../../../cli/lab/layout.ts';
import { makeAuthority, makeNodeCertificate } from '../../../src/node/base/secrets/make-certificate.ts';
import { type Lab, onClient, waitUntil } from '../../cluster/support.ts';

export interface Server {
  output(): string;
  stop(): Promise<unknown>;
}

export function startIn(namespace: string, argv: readonly string[]): Server {
  const child = spawn(
    'nsenter',
    [`--net=${namespaceFile(namespace)}`, 'setpriv', '--pdeathsig', 'KILL', ...argv],
    {
      env: { PATH: process.env.PATH, PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' },
    },
  );
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
    });
  return {
    output: () => output,
    stop() {
      child.kill('SIGKILL');
      return closed;
    },
  };
}

export interface Pebble {
  /** The options of `acme enable` that name this CA. */
  readonly options: readonly string[];
  /** The file with the root of the certificates that it issues. */
  readonly root_file: string;
  /** The URL at which DNS records are changed. */
  readonly dns_api: string;
  issued(): number;
  stop(): Promise<unknown>;
}

export const curl = (lab: Lab, ...args: string[]): Promise<string> =>
  onClient(lab, ['curl', '-sS', '--noproxy', '*', '-m', '10', ...args]);

export function writeInLab(lab: Lab, name: string, text: string): string {
  writeFileSync(join(lab.dir, name), text, { mode: 0o700 });
  return join(lab.dir, name);
}

/** @param records the address of each name */
export async function startPebble(
  lab: Lab,
  config: object,
  records: Record<string, string>,
): Promise<Pebble> {
  const { namespace, address } = lab.client!;
  const signer = await makeAuthority(lab.dir, 'pebble');
  const { cert, key } = await makeNodeCertificate(lab.dir, signer, ['pebble', address]);
  const ca_file = writeInLab(lab, 'pebble-ca.pem', signer.cert);
  const pebble = {
    listenAddress: `${address}:14000`,
    managementListenAddress: `${address}:15000`,
    certificate: writeInLab(lab, 'pebble.pem', cert),
    privateKey: writeInLab(lab, 'pebble.key', key),
    httpPort: 80,
    ...config,
  };
  const unused = ['http01', 'https01', 'tlsalpn01', 'defaultIPv4', 'defaultIPv6'].map((name) => `-${name}=`);
  const dns = startIn(namespace, ['pebble-challtestsrv', ...unused]);
  const config_file = writeInLab(lab, 'pebble.json', JSON.stringify({ pebble }));
  const ca = startIn(namespace, ['pebble', '-config', config_file, '-dnsserver', `${address}:8053`]);
  const ask = (...args: string[]): Promise<string> =>
    waitUntil(() => curl(lab, '-f', ...args).catch(() => null), `an answer from ${args.at(-1)}`);
  const root = await ask('--cacert', ca_file, `https://${address}:15000/roots/0`);
  const dns_api = `http://${address}:8055`;
  for (const [host, target] of Object.entries(records))
    await ask('-d', JSON.stringify({ host, addresses: [target] }), `${dns_api}/add-a`);
  return {
    options: ['--directory', `https://${address}:14000/dir`, '--ca-file', ca_file, '--agree-tos'],
    root_file: writeInLab(lab, 'pebble-root.pem', root),
    dns_api,
    issued: () => ca.output().split('Issued certificate serial').length - 1,
    stop: () => Promise.all([ca.stop(), dns.stop()]),
  };
}

/**
 * Runs Ganeti's own clients from Debian against a real cluster: the Python client, and the htools with `-m`.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { type ConnectionOptions, connect, type DetailedPeerCertificate } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Lab, rowOf, rows, submitAndWait, suiteLab, waitUntil } from '../cluster/support.ts';

const timeout_ms = 540_000;
/** Debian's Python packages are available only to Debian's own interpreter. */
const python = '/usr/bin/python3';
const program = fileURLToPath(new URL('rapi-client.py', import.meta.url));
const run = (file: string, args: readonly string[]) =>
  promisify(execFile)(file, args, { timeout: timeout_ms });

/** Returns the reason for skipping a test, or false to run it. In CI, no test is skipped. */
function lacks(file: string, args: readonly string[], debian_package: string): string | false {
  return process.env.CI || spawnSync(file, args).status === 0 ? false : `needs Debian's ${debian_package}`;
}

function letWrite({ nodes }: Lab): string {
  for (const { data_dir } of nodes) {
    mkdirSync(join(data_dir, 'rapi'), { recursive: true });
    writeFileSync(join(data_dir, 'rapi', 'users'), 'writer pw write\n');
  }
  return nodes[0]!.address;
}

/** Resolves with the server's certificate once it is accepted, or with null if nothing listens yet. */
function shown(host: string, options: ConnectionOptions): Promise<DetailedPeerCertificate | null> {
  return new Promise((resolve, reject) => {
    const socket = connect({ ...options, host, port: 5080 }, () => {
      resolve(socket.getPeerCertificate(true));
      socket.destroy();
    });
    socket.on('error', (error: NodeJS.ErrnoException) =>
      error.code === 'ECONNREFUSED' ? resolve(null) : reject(error),
    );
  });
}

async function authorityOf(host: string): Promise<string | null> {
  const certificate = await shown(host, { rejectUnauthorized: false });
  return certificate && new X509Certificate(certificate.issuerCertificate.raw).toString();
}

const no_client = lacks(python, ['-c', 'import ganeti.rapi.client'], 'python3-ganeti-rapi');
const no_htools = lacks('hbal', ['--version'], 'ganeti-htools');

describe("Ganeti's clients as they are", { timeout: timeout_ms }, () => {
  const started = suiteLab({ namespaces: false });

  test('each node proves itself to who trusts the authority that any of them shows', async () => {
    const { nodes } = started();
    const authority = await waitUntil(() => authorityOf(nodes[0]!.address), 'a certificate');
    // This rejects unless the certificate is signed by that CA and is valid for the address.
    for (const { address } of nodes)
      await waitUntil(() => shown(address, { ca: authority }), `the certificate of ${address}`);
    await assert.rejects(shown(nodes[0]!.address, {}), /self-signed|unable to verify/);
  });

  test('every method of the Python client', { skip: no_client }, async (t) => {
    const lab = started();
    const last = () => rowOf(lab, 'n1', 'node', 'n3');
    // The client reads figures that a node only has after its first report to the leader.
    const reported = async () => (await rows(lab, 'n1', 'node')).every(({ mtotal }) => mtotal !== null);
    await waitUntil(reported, 'every node to report');
    const { boot } = await last();
    const { stdout } = await run(python, [program, letWrite(lab)]);
    t.diagnostic(stdout.trim().replaceAll('\n', '; '));
    assert.match(stdout, /\d\d methods\n$/);
    // The client's last request has rebooted n3.
    const isBack = async () => {
      const now = await last();
      return Number(now.boot) > Number(boot) && now.health === 'member' && now.mtotal !== null;
    };
    await waitUntil(isBack, 'n3 to be back');
  });

  test('htools read the cluster', { skip: no_htools }, async () => {
    const lab = started();
    const common = { mode: 'create', disks: [{ size: 8 }], nics: [], os_type: 'noop', pnode: 'n1' };
    const beparams = { maxmem: 512, minmem: 512 };
    for (const instance_name of ['h1', 'h2'])
      await submitAndWait(lab, 'n1', {
        OP_ID: 'OP_INSTANCE_CREATE',
        ...common,
        disk_template: 'sharedfile',
        instance_name,
        beparams,
      });
    // Any node can serve as the master for the htools.
    const master = lab.nodes[1]!.address;
    const tool = async (name: string) => (await run(name, ['-m', master])).stdout;
    assert.match(await tool('hinfo'), /Loaded 3 nodes, 2 instances, 1 node group/);
    assert.match(await tool('hcheck'), /Cluster is not healthy: False/);
    assert.match(await tool('hspace'), /There are 2 initial instances on the cluster/);
    assert.match(await tool('hroller'), /'Node Reboot Groups'\n(?:n\d[,\n]){3}$/);
    const plan = await tool('hbal');
    assert.match(plan, /1\. h[12] n1 +=> n[23] .*a=f/);
    assert.match(plan, /Solution length=1/);
  });
});

/** Moves an instance between two labs with the requests of Ganeti's tool `move-instance`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cliOk, type Lab, rowOf, submit, waitForJob, waitUntil } from '../../cluster/support.ts';

const timeout_ms = 900_000;

type Fields = Readonly<Record<string, unknown>>;

/** Both labs have the same addresses, so the source needs a cable to the one host that only `to` has. */
function connect(from: Lab, to: Lab, node: string): void {
  assert.equal(from.nodes.length, 1);
  const [near, far] = [from.node('n1'), to.node(node)];
  for (const line of [
    `${near.namespace} link add cable type veth peer name cable netns ${far.namespace}`,
    `${near.namespace} address add 10.78.0.1/24 dev cable`,
    `${far.namespace} address add 10.78.0.2/24 dev cable`,
    `${near.namespace} link set cable up`,
    `${far.namespace} link set cable up`,
    `${near.namespace} route add ${far.address}/32 via 10.78.0.2 src 10.78.0.1`,
  ])
    execFileSync('ip', ['-n', ...line.split(' ')], { timeout: 30_000 });
}

async function begin(lab: Lab, OP_ID: string, params: Fields): Promise<number> {
  return (await submit(lab, 'n1', [{ ops: [{ OP_ID, ...params }] }]))[0]!;
}

async function resultOf(lab: Lab, job: number): Promise<Fields> {
  const { status, ops } = await waitForJob(lab, 'n1', job, timeout_ms);
  assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
  return ops[0]!.result as Fields;
}

/** The tool knows only these settings of an instance, and nothing of its machine but the MAC addresses. */
async function settingsOf(lab: Lab, name: string): Promise<Fields> {
  const row = await rowOf(lab, 'n1', 'instance', name);
  const list = (field: string) => row[field] as readonly unknown[];
  return {
    disks: list('disk.sizes').map((size) => ({ size })),
    nics: list('nic.macs').map((mac, at) => ({
      mac,
      ip: list('nic.ips')[at],
      network: list('nic.networks.names')[at],
    })),
    os_type: row['os'],
    beparams: row['custom_beparams'],
    hvparams: row['custom_hvparams'],
    osparams: row['custom_osparams'],
  };
}

/**
 * @param from A lab with one host.
 * @param node The destination, which must not be n1.
 */
export async function moveBetweenLabs(
  from: Lab,
  to: Lab,
  node: string,
  instance_name: string,
): Promise<void> {
  connect(from, to, node);
  const secret = join(from.dir, 'cluster-domain-secret');
  writeFileSync(secret, 'a secret that two clusters have in common\n', { mode: 0o600 });
  for (const lab of [from, to])
    await cliOk(lab, 'n1', ['cluster', 'renew-crypto', '--cluster-domain-secret', secret]);

  const source = await resultOf(
    from,
    await begin(from, 'OP_BACKUP_PREPARE', { instance_name, mode: 'remote' }),
  );
  const creating = await begin(to, 'OP_INSTANCE_CREATE', {
    ...(await settingsOf(from, instance_name)),
    mode: 'remote-import',
    instance_name,
    source_instance_name: instance_name,
    source_handshake: source['handshake'],
    source_x509_ca: source['x509_ca'],
    disk_template: 'file',
    pnode: node,
    start: true,
  });
  const offer = await waitUntil(async () => {
    const { status, oplog } = await rowOf(to, 'n1', 'job', String(creating));
    const entry = (oplog as [number, unknown, string, Fields][][])[0]?.find(
      ([, , kind]) => kind === 'remote-import',
    );
    return entry?.[3] ?? (status === 'error' && 'failed');
  }, 'the destination to expect the disks');
  if (offer === 'failed') return void (await resultOf(to, creating));
  const sending = await begin(from, 'OP_BACKUP_EXPORT', {
    instance_name,
    mode: 'remote',
    target_node: offer['disks'],
    destination_x509_ca: offer['x509_ca'],
    x509_key_name: source['x509_key_name'],
    shutdown_timeout: 0,
    remove_instance: true,
  });
  await resultOf(from, sending);
  await resultOf(to, creating);
}

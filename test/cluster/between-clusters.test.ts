/**
 * Moves an instance between two clusters through their remote APIs, in the same way as Ganeti's tool
 * `move-instance`. The guest's counter must continue in the new cluster. After any failure, the guest keeps
 * running in the old cluster, and nothing of it remains in the new one.
 */

import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { fileDir } from '../../cli/lab/layout.ts';
import type { JobEvent } from '../../src/node/base/api/api-data.ts';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { type ApiCall, askAt } from '../conformance/ganeti/peer.ts';
import { cli, cliOk, killAgent, type Lab, patience_ms, rows, suiteLab, waitUntil } from './support.ts';
import { addGuest, countOnConsole, runsOnce } from './support-guest.ts';
import { storedIn } from './support-pools.ts';

interface JobRow {
  readonly status: string;
  readonly opresult: readonly unknown[];
  readonly oplog: readonly (readonly (readonly [number, unknown, string, unknown])[])[];
}

interface Offer {
  readonly disks: readonly unknown[];
  readonly x509_ca: string;
}

const secret = 'a secret that two clusters have in common';

describe('between two clusters', { timeout: 900_000 }, () => {
  const one = { nodes: 1, namespaces: false, hypervisor: 'kvm' } as const;
  const started = [suiteLab(one), suiteLab(one)] as const;
  let from: Lab;
  let to: Lab;

  async function ask<T>(lab: Lab, method: string, path: string, body?: unknown): Promise<T> {
    const call: ApiCall = { method, path, ...(body === undefined ? {} : { body }) };
    const [status, text = ''] = await askAt({ host: lab.nodes[0]!.address, port: 5080 }, call);
    assert.equal(status, '200', `${method} ${path}: ${text}`);
    return JSON.parse(text) as T;
  }

  const ended = (lab: Lab, job: number): Promise<JobRow> =>
    waitUntil(
      async () => {
        const row = await ask<JobRow>(lab, 'GET', `/2/jobs/${job}`).catch(() => null);
        return row !== null && ['success', 'error', 'canceled'].includes(row.status) && row;
      },
      `job ${job} to end`,
      4 * patience_ms,
    );

  async function succeeded(lab: Lab, job: number): Promise<unknown> {
    const { status, opresult } = await ended(lab, job);
    assert.equal(status, 'success', JSON.stringify(opresult));
    return opresult[0];
  }

  /** Runs the move up to the point where the destination cluster waits for the disks. */
  async function begin(disk_mib: number) {
    const prepared = await ask<number>(from, 'PUT', '/2/instances/web1/prepare-export?mode=remote');
    const { handshake, x509_key_name, x509_ca } = (await succeeded(from, prepared)) as Record<
      string,
      unknown
    >;
    const creating = await ask<number>(to, 'POST', '/2/instances', {
      __version__: 1,
      mode: 'remote-import',
      instance_name: 'web1',
      source_instance_name: 'web1',
      disk_template: 'file',
      disks: [{ size: disk_mib, mode: 'rw', name: 'None' }],
      nics: [],
      os_type: 'skein-busybox+default',
      beparams: { memory: 128 },
      hypervisor: 'kvm',
      start: true,
      source_handshake: handshake,
      source_x509_ca: x509_ca,
      compress: 'none',
      iallocator: 'hail',
    });
    const offer = await waitUntil(async () => {
      const { status, oplog } = await ask<JobRow>(to, 'GET', `/2/jobs/${creating}`);
      return (
        oplog[0]?.find(([, , kind]) => kind === 'remote-import')?.[3] ??
        (status === 'error' ? 'failed' : null)
      );
    }, 'the other cluster to expect the disks');
    return { creating, offer: offer as Offer | 'failed', x509_key_name };
  }

  async function send({ offer, x509_key_name }: Awaited<ReturnType<typeof begin>>): Promise<number> {
    assert.ok(offer !== 'failed');
    return ask<number>(from, 'PUT', '/2/instances/web1/export', {
      mode: 'remote',
      destination: offer.disks,
      destination_x509_ca: offer.x509_ca,
      x509_key_name,
      shutdown: true,
      remove_instance: true,
      compress: 'none',
    });
  }

  async function shareSecret(lab: Lab, text: string): Promise<void> {
    const file = join(lab.dir, 'cluster-domain-secret');
    writeFileSync(file, `${text}\n`, { mode: 0o600 });
    await cliOk(lab, 'n1', ['cluster', 'renew-crypto', '--cluster-domain-secret', file]);
  }

  async function assertNothingThere(): Promise<void> {
    assert.deepEqual(await rows(to, 'n1', 'instance'), []);
    assert.deepEqual(storedIn(fileDir(to.dir)), []);
  }

  before(async () => {
    [from, to] = [started[0](), started[1]()];
    for (const lab of [from, to]) {
      const users = join(lab.nodes[0]!.data_dir, 'rapi');
      mkdirSync(users, { recursive: true });
      writeFileSync(join(users, 'users'), 'writer pw write\n', { mode: 0o600 });
    }
    await addGuest(from, 'n1', 'web1', 'n1', { template: 'file' });
  });

  test('without the same secret nothing begins', async () => {
    // A new cluster has a secret of its own.
    const prepared = await ask<number>(from, 'PUT', '/2/instances/web1/prepare-export?mode=remote');
    const { status, opresult } = await ended(from, prepared);
    assert.equal(status, 'success', JSON.stringify(opresult));

    await shareSecret(from, secret);
    await shareSecret(to, `${secret}, or so it thinks`);
    const { creating, offer } = await begin(64);
    assert.equal(offer, 'failed');
    assert.match(
      JSON.stringify((await ended(to, creating)).opresult),
      /handshake is signed with a different secret/,
    );
    await assertNothingThere();
    await shareSecret(to, secret);
    const { stdout } = await cli(from, 'n1', ['--json', 'job', 'info', '1', '2', '3', '4', '5']);
    assert.doesNotMatch(stdout, new RegExp(secret));
  });

  test('a transfer that breaks leaves the guest where it was, and nothing there', async () => {
    // Grow the disk so that the transfer lasts long enough to be interrupted. Most of the disk is a hole.
    await cliOk(from, 'n1', ['instance', 'grow-disk', 'web1', '0', '448m']);
    const counted = (await countOnConsole(from, 'n1', 'web1', 2, 4 * patience_ms)).at(-1)!;
    const move = await begin(512);
    const sending = await send(move);
    const client = await connectApi(to.nodes[0]!.socket);
    let arrived = false;
    client
      .call(
        'job.watch',
        { job: move.creating },
        {
          timeout_ms: 2 * patience_ms,
          onEvent: (told) => {
            const event = told as JobEvent;
            arrived ||= event.type === 'progress' && (event.done ?? 0) > 0;
          },
        },
      )
      .catch(() => undefined);
    await waitUntil(() => arrived, 'data to arrive');
    await killAgent(to, 'n1');
    client.close();
    assert.equal((await ended(from, sending)).status, 'error');
    await runsOnce(from, 'n1', 'web1');
    assert.ok((await countOnConsole(from, 'n1', 'web1', 1, 4 * patience_ms))[0]! > counted);
    const { status, opresult } = await ended(to, move.creating);
    assert.equal(status, 'error', JSON.stringify(opresult));
    await assertNothingThere();
  });

  test('the guest counts on in the other cluster, and is gone from the first', async () => {
    const counted = (await countOnConsole(from, 'n1', 'web1', 2, 4 * patience_ms)).at(-1)!;
    const move = await begin(512);
    assert.deepEqual(await succeeded(from, await send(move)), [true, [true]]);
    assert.deepEqual(await succeeded(to, move.creating), ['n1']);
    const [first = 0] = await countOnConsole(to, 'n1', 'web1', 2, 4 * patience_ms);
    assert.ok(first > counted, `it goes on from ${counted}, not at ${first}`);
    assert.deepEqual(await rows(from, 'n1', 'instance'), []);
    assert.deepEqual(storedIn(fileDir(from.dir)), []);
    assert.deepEqual(
      readdirSync(join(from.nodes[0]!.data_dir, 'transfer')).length,
      3,
      'only keys of moves that failed or never began',
    );
    for (const lab of [from, to]) {
      const verified = await cli(lab, 'n1', ['cluster', 'verify']);
      assert.equal(verified.code, 0, verified.stdout + verified.stderr);
    }
  });
});

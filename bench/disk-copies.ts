/**
 * Benchmarks the commands that copy or compare a nearly empty disk, and the move of a full one to another
 * node. The peer of the latter is a plain TLS stream from one file into another.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, createWriteStream, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { pipeline } from 'node:stream/promises';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { packageRoot } from '../cli/lab/host.ts';
import type { Lab } from '../cli/lab/lab.ts';
import { until } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const name = 'disk-copies';
const command_limit_ms = 600_000;
const sparse_data_mib = 64;

/** Resolves to the seconds until the copy is durable. */
async function streamOverTls(source: string, target: string): Promise<number> {
  const psk = Buffer.alloc(32, 1);
  const server = createServer({ pskCallback: () => psk }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const begun_ms = performance.now();
  const client = connect({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    pskCallback: () => ({ psk, identity: name }),
    checkServerIdentity: () => undefined,
  });
  const [socket] = (await once(server, 'secureConnection')) as [TLSSocket];
  await Promise.all([
    pipeline(createReadStream(source, { highWaterMark: 1 << 20 }), client),
    pipeline(socket, createWriteStream(target, { flush: true, highWaterMark: 1 << 20 })),
  ]);
  server.close();
  return (performance.now() - begun_ms) / 1000;
}

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  const { leader } = await settled(lab);
  const env = { PATH: process.env.PATH, SKEIN_SOCKET: leader.socket };
  const skein = async (line: string): Promise<number> =>
    (await timed([join(packageRoot(), 'bin', 'skein'), ...line.split(' ')], env, command_limit_ms))[0] / 1000;
  async function fieldOf(instance: string, field: string): Promise<string> {
    const { rows } = await leader.call('query', { resource: 'instance', fields: ['name', field] });
    return String(rows.find((row) => row.name === instance)![field]);
  }
  async function fileOf(instance: string): Promise<string> {
    const [node, path] = [await fieldOf(instance, 'pnode'), await fieldOf(instance, 'disk.paths')];
    // Each host of the lab mounts its own directory at the same path.
    return path.replace(join(lab.dir, 'file'), join(lab.dir, node, 'disks'));
  }
  async function add(instance: string, size_mib: number, data_mib: number): Promise<void> {
    await skein(
      `instance add -t file -s ${size_mib} -n n1 -o noop --no-nics --no-install --no-start -B memory=16m ${instance}`,
    );
    const range = ['bs=1M', `seek=${(size_mib - data_mib) / 2}`, `count=${data_mib}`];
    execFileSync('dd', [
      'if=/dev/urandom',
      `of=${await fileOf(instance)}`,
      ...range,
      'conv=notrunc,fsync',
      'status=none',
    ]);
  }

  const size_mib = context.disk_mib ?? (context.quick ? 1_024 : 8_192);
  async function report(what: string, line: string): Promise<void> {
    context.signal.throwIfAborted();
    const series = measureSeries(context, `${name}/${what}`, 's', { kind: 'below', value: 30 });
    series.add(await skein(line));
    series.emit(`${size_mib} MiB with ${sparse_data_mib} MiB of data`);
  }
  await add('sparse', size_mib, sparse_data_mib);
  await report('move', 'instance move -f -n n2 sparse');
  await report('clone', 'instance clone --no-start sparse clone');
  await skein('instance remove -f clone');
  await report('snapshot', 'snapshot create sparse before');
  await report('rollback', 'snapshot rollback -f sparse before');
  await skein('snapshot remove -f sparse before');
  await report('export', 'backup export -n n1 sparse');
  await skein('instance modify -t mirror -n n1 sparse');
  await until(
    'the replicas are in sync',
    command_limit_ms,
    200,
    async () => (await fieldOf('sparse', 'mirror')) === 'in sync' || null,
  );
  await report('comparison', 'instance verify-disks sparse');

  const dense_mib = context.quick ? 128 : 1_024;
  await add('dense', dense_mib, dense_mib);
  const [peer, move] = ['TLS stream', 'move of a full disk'].map((what) =>
    measureSeries(context, `${name}/${what}`, 's'),
  );
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    const copy = join(lab.dir, 'copy');
    peer!.add(await streamOverTls(await fileOf('dense'), copy));
    rmSync(copy);
    move!.add(await skein(`instance move -f -n n${round % 2 === 0 ? 2 : 1} dense`));
  }
  const ratio = peer!.emit(`${dense_mib} MiB`) / move!.emit('the whole command');
  emitRatio(context, `${name}/speed ÷ TLS stream`, ratio, { kind: 'at-least', value: 0.8 });
}

export const disk_copies: Figure = {
  name,
  summary: 'the copies of a nearly empty disk, and the move of a full one beside a TLS stream',
  root: true,
  needs: [['qemu-img', 'qemu-utils']],
  usual_trials: 3,
  run: (context) => withLab((lab) => measure(context, lab), 'fake'),
};

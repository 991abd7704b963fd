/**
 * What a large configuration costs: all of it listed, and jobs (a no-op, the life of an instance), beside the same in a cluster of three
 * nodes and nothing else. Both clusters are up at the same time and asked in turn, so that what else the machine does hits both.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import process from 'node:process';
import { packageRoot } from '../cli/lab/host.ts';
import type { LabNode } from '../cli/lab/lab.ts';
import { type ApiClient, connectApi } from '../src/node/api/api-client.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { fill } from './fill.ts';
import { oneJob, watched } from './job.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const nodes = 200;
const instances = 4_000;
const jobs = 1_000;

/** Jobs that have ended, for the list of them. */
async function fillQueue(node: LabNode): Promise<void> {
  const client = await connectApi(node.socket);
  try {
    const ops = [{ OP_ID: 'OP_TEST_DELAY', duration: 0 }];
    const all = Array.from({ length: jobs }, () => ({ ops }));
    const { jobs: ids } = await client.call('submit', { request_id: randomUUID(), jobs: all });
    for (const job of ids) await client.call('job.watch', { job }, { timeout_ms: 300_000 });
  } finally {
    client.close();
  }
}

async function lists(context: BenchContext, node: LabNode): Promise<void> {
  const skein = join(packageRoot(), 'bin', 'skein');
  const env = { PATH: process.env.PATH, HOME: process.env.HOME, SKEIN_SOCKET: node.socket };
  const kinds = { node: nodes, instance: instances, job: jobs };
  const runs = Object.entries(kinds).map(([kind, least]) => ({
    argv: [skein, kind, 'list'],
    least,
    times: measureSeries(context, `scale/skein ${kind} list`, 'ms', { kind: 'below', value: 500 }),
  }));
  for (let round = 0; round <= context.trials; round++) {
    context.signal.throwIfAborted();
    for (const { argv, least, times } of runs) {
      const [time_ms, text] = await timed(argv, env);
      const lines = text.split('\n').length - 1;
      if (lines < least) throw new Error(`${argv.join(' ')}: ${lines} lines, at least ${least} expected`);
      // The first one warms up.
      if (round > 0) times.add(time_ms);
    }
  }
  for (const { least, times } of runs) times.emit(`${least} of them, process start included`);
}

/** Milliseconds for one job that makes an instance, starts, stops and removes it; no guest is behind it. */
async function instanceJob(client: ApiClient, node: LabNode): Promise<number> {
  const instance_name = 'timed';
  const ops = [
    {
      ...{ OP_ID: 'OP_INSTANCE_CREATE', instance_name, mode: 'create', pnode: node.name, start: false },
      ...{ hypervisor: 'fake', os_type: 'noop', disk_template: 'diskless', disks: [], ignore_ipolicy: true },
      ...{ nics: [{ mode: 'user' }], beparams: { memory: 128 } },
    },
    ...['STARTUP', 'SHUTDOWN', 'REMOVE'].map((verb) => ({ OP_ID: `OP_INSTANCE_${verb}`, instance_name })),
  ];
  const begun_ms = nowMs();
  const { jobs: ids } = await client.call('submit', { request_id: randomUUID(), jobs: [{ ops }] });
  await watched(client, ids[0]!);
  return nowMs() - begun_ms;
}

async function allowFake(node: LabNode): Promise<void> {
  const ops = [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['kvm', 'fake'] }];
  const { jobs: ids } = await node.call('submit', { request_id: randomUUID(), jobs: [{ ops }] });
  const { status } = await node.call('job.watch', { job: ids[0]! });
  if (status !== 'success') throw new Error(`the fake hypervisor was not enabled: ${status}`);
}

async function latency(
  context: BenchContext,
  name: string,
  job: typeof instanceJob,
  empty: LabNode,
  full: LabNode,
): Promise<void> {
  const both = await Promise.all([connectApi(empty.socket), connectApi(full.socket)]);
  const series = ['nothing else', 'all of it'].map((what) =>
    measureSeries(context, `scale/${name}, ${what}`, 'ms'),
  );
  try {
    const count = 10 * context.trials;
    for (let round = -20; round < count; round++) {
      context.signal.throwIfAborted();
      for (const [at, client] of both.entries()) {
        const time_ms = await job(client, at === 0 ? empty : full);
        if (round >= 0) series[at]!.add(time_ms);
      }
    }
  } finally {
    for (const client of both) client.close();
  }
  const [alone, beside] = series.map((times) => times.emit('on a follower, submission to end'));
  emitRatio(context, `scale/${name}, all of it : nothing else`, beside! / alone!, {
    kind: 'below',
    value: 1.5,
  });
}

export const scale: Figure = {
  name: 'scale',
  summary: `lists, a no-op job and an instance's with ${nodes} nodes and ${instances} instances configured`,
  root: false,
  needs: [],
  run: (context) =>
    withLab(
      (small) =>
        withLab(
          async (large) => {
            const [empty] = (await settled(small)).followers;
            const { leader, followers } = await settled(large);
            const begun_ms = nowMs();
            await fill(large, leader, nodes, instances);
            await fillQueue(leader);
            context.say(`filled in ${((nowMs() - begun_ms) / 1000).toFixed(0)} s`);
            await lists(context, followers[0]!);
            await latency(context, 'job', oneJob, empty!, followers[0]!);
            await Promise.all([empty!, leader].map(allowFake));
            await latency(context, 'instance job', instanceJob, empty!, followers[0]!);
          },
          'kvm',
          false,
        ),
      'kvm',
      false,
    ),
};

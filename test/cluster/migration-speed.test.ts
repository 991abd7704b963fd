/**
 * Tests migrations with a new cluster's settings that saturate the leader's link, behind a switch with a deep
 * queue.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { switchNamespace } from '../../cli/lab/network.ts';
import {
  cliOk,
  leaderOf,
  othersThan,
  rowOf,
  rows,
  submit,
  waitForJob,
  waitUntil,
  withLab,
} from './support.ts';

const mib = 1 << 20;
/**
 * The slower the link, the longer a queue delays heartbeats. A limit of 32 MiB/s would fill a slower one too.
 */
const link_mib_s = 32;
const ballast_mib = 120;

test('four migrations use most of a link, and cost neither a lease nor the leader', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const leader = await leaderOf(lab);
  const source = lab.node(othersThan(lab, leader)[0]!);
  const ballast = join(lab.dir, 'ballast');
  writeFileSync(ballast, Buffer.alloc(ballast_mib * mib, 1));
  const kvm_extra = `-device loader\\,file=${ballast}\\,addr=0x200000\\,force-raw=on`;
  const names = ['a', 'b', 'c', 'local'];
  for (const name of names) {
    const how = name === 'local' ? 'file' : 'sharedfile';
    const line = `instance add -t ${how} -s 64m -B memory=128m -o skein-busybox+default --no-install --no-nics -n ${source.name}`;
    await cliOk(lab, leader, [...line.split(' '), '-H', `kvm:kvm_extra=${kvm_extra}`, name]);
  }
  const field = async (name: string) =>
    (await cliOk(lab, leader, ['instance', 'list', '--no-headers', '-o', name, 'local'])).trim();
  assert.match(await cliOk(lab, leader, ['--json', 'cluster', 'info']), /"migration_bandwidth": ?0\b/);
  const { keeper_pid } = await source.call('status', {});
  writeFileSync(`/proc/${keeper_pid}/root${await field('disk.paths')}`, Buffer.alloc(64 * mib, 1));
  for (const name of names) await cliOk(lab, leader, ['instance', 'start', name]);

  // Debian's congestion control fills queues, unlike BBR.
  const route = `route add ${lab.node(leader).address} dev br0 congctl cubic`;
  execFileSync('ip', ['-n', source.namespace!, ...route.split(' ')]);
  const tc = (line: string) =>
    String(execFileSync('tc', ['-n', switchNamespace(lab.record), ...line.split(' ')]));
  const { port } = lab.node(leader);
  tc(`qdisc add dev ${port} root tbf rate ${link_mib_s * mib}bps burst 1m latency 10s`);

  const { term } = await source.call('status', {});
  const migrate = { OP_ID: 'OP_INSTANCE_MIGRATE', target_node: leader };
  const jobs = await submit(
    lab,
    leader,
    names.map((instance_name) => ({ ops: [{ ...migrate, instance_name }] })),
  );
  const samples: { at_s: number; bytes: number; backlog: number }[] = [];
  let least_lease_ms = Infinity;
  await waitUntil(async () => {
    samples.push({ ...JSON.parse(tc(`-s -j qdisc show dev ${port}`))[0], at_s: performance.now() / 1000 });
    for (const node of lab.nodes)
      least_lease_ms = Math.min(least_lease_ms, (await node.call('status', {})).lease_left_ms);
    const found = await rows(lab, leader, 'job', { names: jobs.map(String) });
    return found.every(({ status }) => status === 'success' || status === 'error');
  }, 'the migrations to end');
  for (const job of jobs) {
    const ended = await waitForJob(lab, leader, job);
    assert.equal(ended.status, 'success', JSON.stringify(ended));
  }

  const total_bytes = samples.at(-1)!.bytes;
  const first = samples.find(({ bytes }) => bytes > mib)!;
  const last = samples.find(({ bytes }) => bytes > total_bytes - mib)!;
  const mib_s = (last.bytes - first.bytes) / mib / (last.at_s - first.at_s);
  const queue_ms = (Math.max(...samples.map(({ backlog }) => backlog)) / mib / link_mib_s) * 1000;
  t.diagnostic(JSON.stringify({ total_bytes, mib_s, queue_ms, least_lease_ms }));
  assert.ok(mib_s > 0.6 * link_mib_s, `the migrations used only ${mib_s} MiB/s`);
  assert.ok(queue_ms > 100 && queue_ms < 1_000, `the longest queue was ${queue_ms} ms`);
  assert.ok(least_lease_ms > 5_000, `a lease had only ${least_lease_ms} ms left`);
  for (const node of lab.nodes) assert.equal((await node.call('status', {})).term, term);
  for (const name of names) assert.equal((await rowOf(lab, leader, 'instance', name)).pnode, leader);
});

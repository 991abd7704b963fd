/**
 * Live-migrates a guest with mirrored disks. The guest writes each record to its own sector, and prints the
 * record's number once it is durable. The replicas swap their roles, and neither may lack any record that the
 * guest has printed.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { imageNames } from './image-names.ts';
import {
  allMembers,
  cliOk,
  type Lab,
  leaderOf,
  othersThan,
  patience_ms,
  rowOf,
  submit,
  submitAndWait,
  suiteLab,
  waitForJob,
  waitUntil,
} from './support.ts';
import { runsOnce } from './support-guest.ts';
import { storedIn } from './support-pools.ts';

const instance = 'web1';
const sector_bytes = 512;
/**
 * The first sector for records. It is the second sector of skein-busybox's second partition, because the
 * first holds the counter.
 */
const records_at = 67_584 + 1;
/** The number of records, one for each available sector. */
const most_records = 2_000;
/** @param mark What follows the number in each record, so that a record of an earlier run does not count. */
const writer = (mark = '', pause_s = 0): string =>
  [
    `n=0; while [ $n -lt ${most_records} ]; do n=$((n+1))`,
    `printf '%-512s' "$n"${mark} | dd of=/dev/vda2 bs=512 seek=$n count=1 conv=notrunc,fsync 2>/dev/null && echo RECORD $n`,
    ...(pause_s > 0 ? [`sleep ${pause_s}`] : []),
    'done; echo ALL WRITTEN',
  ].join('; ');

const consoleOn = (lab: Lab, node: string): string =>
  join(lab.node(node).run_dir, 'kvm', instance, 'console.log');

function said(lab: Lab, node: string): readonly number[] {
  const path = consoleOn(lab, node);
  const text = existsSync(path) ? readFileSync(path, 'latin1') : '';
  return [...text.matchAll(/^RECORD (\d+)\r?\n/gm)].map(([, number]) => Number(number));
}

/** Types `line` into a shell on the guest's console, waits for the first record, and disconnects. */
async function typeInto(lab: Lab, via: string, line: string): Promise<void> {
  const client = await connectApi(lab.node(via).socket);
  try {
    const { stream } = await client.attachConsole(instance, 10_000);
    let text = '';
    stream.onData((bytes) => {
      text += Buffer.from(bytes).toString('latin1');
    });
    const write = (typed: string): void => void stream.write(Buffer.from(typed));
    await waitUntil(
      () => {
        if (text.includes('# ')) return true;
        write('\n');
        return false;
      },
      'a shell in the guest',
      2 * patience_ms,
      1_000,
    );
    write(`${line}\n`);
    await waitUntil(() => /RECORD \d+/.test(text), 'the first record', patience_ms);
    stream.close();
  } finally {
    client.close();
  }
}

const inSync = (lab: Lab, via: string): Promise<unknown> =>
  waitUntil(
    async () => (await rowOf(lab, via, 'instance', instance)).mirror === 'in sync',
    'both copies in sync',
  );

/** Measures the time from the guest's last console output on one host to its first on the other. */
async function silence_ms(lab: Lab, from: string, to: string): Promise<number> {
  const size = (node: string): number => statSync(consoleOn(lab, node), { throwIfNoEntry: false })?.size ?? 0;
  let last_ms = Date.now();
  let before_bytes = size(from);
  await waitUntil(
    () => {
      const now_bytes = size(from);
      if (now_bytes > before_bytes) last_ms = Date.now();
      before_bytes = Math.max(before_bytes, now_bytes);
      return size(to) > 0;
    },
    'a word of the guest on its new host',
    2 * patience_ms,
    5,
  );
  return Date.now() - last_ms;
}

const imageOf = (lab: Lab, node: string): Buffer => {
  const dir = join(lab.node(node).disk_dir!, instance);
  const [name = ''] = imageNames(dir);
  return readFileSync(join(dir, name));
};

describe('live migration on mirrored disks', { timeout: 720_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;
  let second: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = '', second = ''] = othersThan(lab, leader);
    await allMembers(lab, leader);
    await cliOk(
      lab,
      leader,
      [
        'instance',
        'add',
        '-t',
        'mirror',
        '--disk',
        '0:size=64m',
        '-o',
        'skein-busybox+default',
        '-B',
        'memory=256m',
        '-H',
        'migration_bandwidth=0',
        '-n',
        `${home}:${second}`,
        instance,
      ],
      { timeout_ms: 3 * patience_ms },
    );
    await inSync(lab, leader);
  });

  test('a busy guest migrates to its secondary and back, without a reboot or a lost record', async (t) => {
    await typeInto(lab, leader, writer());
    const records = new Set<number>();
    for (const [from, to] of [
      [home, second],
      [second, home],
    ] as const) {
      const seen = said(lab, from).length;
      await waitUntil(() => said(lab, from).length > seen + 5, 'more records');
      const [silent, job] = await Promise.all([
        silence_ms(lab, from, to),
        submitAndWait(lab, leader, { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: instance }),
        waitUntil(
          () => {
            // Collect the records now, because the source's console log is deleted when its process ends.
            for (const number of said(lab, from)) records.add(number);
            return said(lab, to).length > 5;
          },
          'records on the new host',
          3 * patience_ms,
          20,
        ),
      ]);
      t.diagnostic(`silent for ${silent} ms from ${from} to ${to}`);
      for (const [, , , text] of job.ops[0]!.log) t.diagnostic(String(text));
      assert.equal(job.status, 'success', JSON.stringify(job.ops[0]?.result));
      assert.equal((await runsOnce(lab, leader, instance)).node, to);
      assert.doesNotMatch(readFileSync(consoleOn(lab, to), 'latin1'), /Linux version|SKEIN-GUEST/);
      const row = await rowOf(lab, leader, 'instance', instance);
      assert.deepEqual([row.pnode, row.snodes, row.mirror], [to, [from], 'in sync']);
    }
    for (const number of said(lab, home)) records.add(number);

    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '20', instance], { timeout_ms: 120_000 });
    const [own, other] = [imageOf(lab, home), imageOf(lab, second)];
    const last = Math.max(...records);
    assert.ok(last < most_records, 'it was still writing');
    for (const number of records) {
      const at = (records_at - 1 + number) * sector_bytes;
      for (const image of [own, other])
        assert.equal(Number(image.toString('latin1', at, at + sector_bytes)), number, `record ${number}`);
    }
    t.diagnostic(`${records.size} records, the last is ${last}`);
    assert.ok(own.equals(other), 'both copies have the same bytes');
  });

  test('a guest migrates to the node without a replica, also after a cancellation and without its secondary', async () => {
    const run = (line: string) =>
      cliOk(lab, leader, ['instance', ...line.split(' '), instance], { timeout_ms: 4 * patience_ms });
    const isEmpty = (node: string): boolean => storedIn(lab.node(node).disk_dir!).length === 0;
    async function writesOn(primary: string, secondary: string): Promise<void> {
      const row = await rowOf(lab, leader, 'instance', instance);
      assert.deepEqual([row.pnode, row.snodes, row.mirror], [primary, [secondary], 'in sync']);
      const seen = said(lab, primary).length;
      await waitUntil(() => said(lab, primary).length > seen + 3, `more records on ${primary}`);
      const last = said(lab, primary).at(-1)!;
      for (const node of [primary, secondary]) {
        assert.equal(
          imageNames(join(lab.node(node).disk_dir!, instance)).length,
          1,
          `the volumes on ${node}`,
        );
        const image = imageOf(lab, node);
        for (let number = 1; number <= last; number++) {
          const at = (records_at - 1 + number) * sector_bytes;
          assert.equal(image.toString('latin1', at, at + sector_bytes).trim(), `${number}b`, node);
        }
      }
    }
    await run('startup');
    await inSync(lab, leader);
    await typeInto(lab, leader, writer('b', 0.2));

    await run(`migrate -f -n ${leader}`);
    await writesOn(leader, home);
    assert.ok(isEmpty(second));

    // The job is canceled while it sends the memory, so the guest stays where it is, with the new secondary.
    await run('modify -H migration_bandwidth=1');
    const op = {
      OP_ID: 'OP_INSTANCE_MIGRATE',
      instance_name: instance,
      target_node: second,
      allow_new_replica: true,
    };
    const [job = 0] = await submit(lab, leader, [{ ops: [op] }]);
    const info = () => cliOk(lab, leader, ['job', 'info', String(job)]);
    await waitUntil(async () => (await info()).includes('migrating instance'), 'the migration');
    await lab.node(leader).call('job.cancel', { job });
    assert.equal((await waitForJob(lab, leader, job)).status, 'canceled');
    await writesOn(leader, second);
    assert.ok(isEmpty(home));

    await run('modify -H migration_bandwidth=0');
    await labPowerOff(lab, second);
    await waitUntil(async () => (await rowOf(lab, leader, 'node', second)).health === 'lost', 'the loss');
    await run(`migrate -f -n ${home}`);
    await writesOn(home, leader);
    assert.doesNotMatch(readFileSync(consoleOn(lab, home), 'latin1'), /Linux version|SKEIN-GUEST/);
    await run('verify-disks');
    await labPowerOn(lab, second);
    await waitUntil(() => isEmpty(second), 'the deletion of the former replica');
  });
});

/**
 * Tests a rolling reboot of real hosts. Each host, including the leader, is power-cycled by its own reboot
 * program. Its guests run elsewhere meanwhile and return at the end, and the single job survives all changes
 * of leader. The same lab tests balancing with `hbal`. A second lab with real guests evacuates one host and
 * reboots another, and the running guest must never reboot.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import {
  cli,
  cliOk,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  rows,
  submit,
  submitAndWait,
  suiteLab,
  waitForJob,
  waitUntil,
} from './support.ts';
import {
  addGuest,
  countedOn,
  countOnConsole,
  fakeGuestOp,
  guestProcesses,
  runsOnce,
} from './support-guest.ts';

const instances = { web1: 'n1', web2: 'n2', web3: 'n3' } as const;

async function places(lab: Lab, via: string): Promise<Record<string, unknown>> {
  const all = await rows(lab, via, 'instance');
  return Object.fromEntries(all.map((row) => [String(row.name), [row.pnode, row.oper_state]]));
}

const bootIds = (lab: Lab): readonly string[] =>
  lab.nodes.map((node) => readFileSync(node.boot_id_file, 'utf8'));

describe('maintenance', { timeout: 600_000 }, () => {
  const started = suiteLab();

  test('all hosts are rebooted, one by one, by one job that outlives its leaders', async (t) => {
    const lab = started();
    for (const [name, node] of Object.entries(instances)) {
      const job = await submitAndWait(lab, 'n1', fakeGuestOp(name, node));
      assert.equal(job.status, 'success', JSON.stringify(job.ops[0]?.result));
    }
    const before = bootIds(lab);
    const first_leader = await leaderOf(lab);
    const plan = await cliOk(lab, 'n2', ['maintenance', 'plan']);
    assert.match(plan, /group 1 of \d: n\d/);
    assert.match(plan, /migrate web\d n\d -> n\d/);
    t.diagnostic(plan);

    // The filter delays the first migration, because the host could otherwise reboot before the pause
    // arrives.
    const migrations = '[["opcode", ["=", "OP_ID", "OP_INSTANCE_MIGRATE"]]]';
    await cliOk(lab, 'n2', ['filter', 'add', '--predicates', migrations, '--action', 'PAUSE']);
    const [id = 0] = await submit(lab, 'n2', [{ ops: [{ OP_ID: 'OP_MAINTENANCE_RUN' }] }]);
    // Pause the job as soon as the first node is drained. It must not continue until it is resumed.
    await waitUntil(
      async () => (await rows(lab, 'n2', 'node')).some((row) => row.drained === true),
      'a node to be drained',
    );
    await cliOk(lab, 'n2', ['maintenance', 'pause', '--why', 'a look first']);
    await waitUntil(
      async () => (await rowOf(lab, 'n2', 'job', String(id))).hold === 'a look first',
      'the job to be held',
    );
    await cliOk(lab, 'n2', ['filter', 'delete', String((await rows(lab, 'n2', 'filter'))[0].uuid)]);
    await waitUntil(
      async () => (await rows(lab, 'n2', 'job')).every((row) => row.id === id || row.status === 'success'),
      'the step in progress to end',
    );
    assert.match(await cliOk(lab, 'n2', ['maintenance', 'status']), /paused: a look first/);
    assert.deepEqual(bootIds(lab), before, 'nothing is rebooted while it is held');
    await cliOk(lab, 'n2', ['maintenance', 'resume', String(id)]);

    const job = await waitForJob(lab, 'n2', id, 400_000);
    assert.equal(job.status, 'success', JSON.stringify(job.ops[0]));
    const after = bootIds(lab);
    for (const [at, boot] of after.entries()) assert.notEqual(boot, before[at], `n${at + 1} was rebooted`);
    const lines = job.ops[0]!.log.map(([, , , text]) => String(text));
    t.diagnostic(lines.join('\n'));
    assert.ok(lines.some((line) => /^finished group (\d) of \1 /.test(line)));
    const nodes = await rows(lab, 'n2', 'node');
    assert.ok(nodes.every((row) => row.drained === false && row.health === 'member'));
    await waitUntil(async () => {
      const now = await places(lab, 'n2');
      return Object.entries(instances).every(([name, node]) => {
        const [pnode, running] = now[name] as [unknown, unknown];
        return pnode === node && running === true;
      });
    }, 'all instances to run where they were');
    t.diagnostic(`led by ${first_leader} at first, by ${await leaderOf(lab)} in the end`);
  });

  test('hbal -L -X: what one host carries is spread over all while it runs, by jobs', async (t) => {
    const lab = started();
    const names = ['even1', 'even2', 'even3', 'even4', 'even5', 'even6'];
    for (const name of names) {
      const op = { ...fakeGuestOp(name, 'n1'), disk_template: 'sharedfile', disks: [{ size: 64 }] };
      const job = await submitAndWait(lab, 'n1', { ...op, beparams: { maxmem: 256, minmem: 256 } });
      assert.equal(job.status, 'success', JSON.stringify(job.ops[0]?.result));
    }
    const hosts = async (): Promise<readonly unknown[]> => {
      const now = await places(lab, 'n2');
      return names.map((name) => now[name]);
    };
    const hbal = ['htools', 'hbal', '-L', '-X', '--select-instances', names.join(',')];
    const done = await cliOk(lab, 'n2', [...hbal, '--reason', 'even it']);
    t.diagnostic(done);
    const ids = [...done.matchAll(/^Got job IDs (.*)$/gm)].flatMap(([, list = '']) => list.split(','));
    assert.ok(ids.length >= 4, `${ids.length} jobs, expected at least 4`);
    for (const id of ids) {
      const job = await rowOf(lab, 'n1', 'job', id);
      assert.equal(job.status, 'success');
    }
    // hbal returns only after its jobs have ended, so there is no need to wait.
    const now = (await hosts()) as readonly (readonly [string, boolean])[];
    for (const node of ['n1', 'n2', 'n3']) {
      assert.equal(now.filter(([host]) => host === node).length, 2, JSON.stringify(now));
    }
    assert.ok(now.every(([, runs]) => runs));
    for (const [at, name] of names.entries()) {
      if (now[at]![0] === 'n1') continue;
      const { log } = await lab.node('n1').call('instance.why', { instance: name });
      assert.equal(log.at(-1)?.evidence.kind, 'migrated', name);
    }
    assert.match(await cliOk(lab, 'n3', hbal), /No solution found|already well balanced/);
    // The htools treat the leader as the master, which hroller reboots last.
    const groups = await cliOk(lab, 'n3', ['htools', 'hroller', '-L', '--no-headers']);
    assert.equal(groups.trim().split(/[\n,]/).at(-1), await leaderOf(lab), groups);
  });
});

describe('real guests', { timeout: 480_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });

  /** Asserts that the guest was live-migrated to `node`, and that its counter continues above `counted`. */
  async function cameAlong(lab: Lab, via: string, node: string, counted: number): Promise<void> {
    await countOnConsole(lab, via, 'web1');
    const first = countedOn(lab, node, 'web1');
    assert.ok(first > counted, `${first} follows ${counted}`);
  }

  test('a host is left by a guest that runs and by one that does not; its local disks have a say', async (t) => {
    const lab = started();
    const steady = await leaderOf(lab);
    const [home = '', other = ''] = othersThan(lab, steady);
    await addGuest(lab, steady, 'web1', home);
    await addGuest(lab, steady, 'idle1', home, { start: false });
    await addGuest(lab, steady, 'local1', home, { template: 'file', start: false });
    const [counted = 0] = await countOnConsole(lab, steady, 'web1');
    const owners = async () =>
      Object.fromEntries((await rows(lab, steady, 'instance')).map((row) => [row.name, row.pnode]));
    const everywhere = { web1: home, idle1: home, local1: home };

    const stuck = await cli(lab, other, ['node', 'evacuate', home, '--force']);
    assert.equal(stuck.code, 1);
    assert.match(
      stuck.stderr,
      /Unable to evacuate instances local1 \(Instances of type file cannot be relocated\)/,
    );
    await cliOk(lab, steady, ['instance', 'remove', '--force', 'local1']);
    const plan = await cliOk(lab, other, ['node', 'evacuate', home, '--dry-run']);
    t.diagnostic(plan);
    assert.match(plan, /^web1 +n\d +live migration/m);
    assert.match(plan, /^idle1 +n\d +stays stopped/m);
    const { local1: _, ...two } = everywhere;
    assert.deepEqual(await owners(), two);

    const done = await cli(lab, other, ['node', 'evacuate', home, '--force'], {
      timeout_ms: 240_000,
    });
    t.diagnostic(done.stderr);
    assert.equal(done.code, 0, done.stderr);
    assert.match(done.stderr, new RegExp(`skein node modify ${home} --drained yes\\n$`));
    assert.ok(Object.values(await owners()).every((node) => node !== home));
    const { node } = await runsOnce(lab, steady, 'web1');
    assert.notEqual(node, home);
    assert.deepEqual(guestProcesses(lab, 'idle1'), []);
    await cameAlong(lab, steady, node, counted);
    assert.equal((await rowOf(lab, steady, 'node', home)).drained, false);
    const again = await cliOk(lab, other, ['node', 'evacuate', home, '--dry-run']);
    assert.match(again, /nothing to move/);
  });

  test('its host is rebooted: it is elsewhere meanwhile, and back, and has not stood still for it', async (t) => {
    const lab = started();
    const leader = await leaderOf(lab);
    const { pid, node } = await runsOnce(lab, leader, 'web1');
    const [counted = 0] = await countOnConsole(lab, leader, 'web1');
    const [via = ''] = othersThan(lab, node);
    const boots = bootIds(lab);
    const plan = await cliOk(lab, via, ['maintenance', 'plan', node]);
    assert.match(plan, new RegExp(`migrate web1 ${node} -> n\\d: 128 MiB, 4 s, score`));
    const [id = 0] = await submit(lab, via, [{ ops: [{ OP_ID: 'OP_MAINTENANCE_RUN', nodes: [node] }] }]);
    const job = await waitForJob(lab, via, id, 240_000);
    t.diagnostic(job.ops[0]!.log.map(([, , , text]) => String(text)).join('\n'));
    assert.equal(job.status, 'success', JSON.stringify(job.ops[0]));
    const after = await runsOnce(lab, via, 'web1');
    assert.equal(after.node, node);
    assert.notEqual(after.pid, pid);
    const rebooted = bootIds(lab).flatMap((boot, at) => (boot === boots[at] ? [] : [lab.nodes[at]!.name]));
    assert.deepEqual(rebooted, [node]);
    await cameAlong(lab, via, node, counted);
    const { log } = await lab.node(via).call('instance.why', { instance: 'web1' });
    assert.deepEqual(
      log.slice(-2).map(({ evidence }) => evidence.kind),
      ['migrated', 'migrated'],
    );
  });

  test('node migrate: what runs there leaves by a job of its own, which is waited for', async () => {
    const lab = started();
    const leader = await leaderOf(lab);
    const { node } = await runsOnce(lab, leader, 'web1');
    const [counted = 0] = await countOnConsole(lab, leader, 'web1');
    const [target = '', via = ''] = othersThan(lab, node);
    await cliOk(lab, via, ['node', 'migrate', '--force', '-n', target, node], { timeout_ms: 240_000 });
    assert.equal((await runsOnce(lab, via, 'web1')).node, target);
    await cameAlong(lab, via, target, counted);
  });
});

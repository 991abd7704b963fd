/** Tests the keeper as a real process. `sleep` plays the guests, and the test process plays the agent. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { bootTimeMs } from './boot-clock.ts';
import { detectFreezer } from './freezer.ts';
import { procStat } from './proc-stat.ts';
import { isDead, KeeperHarness, until } from './testing/keeper-harness.ts';

async function withKeeper(body: (harness: KeeperHarness) => Promise<void>): Promise<void> {
  const harness = await KeeperHarness.start();
  try {
    await body(harness);
  } catch (error) {
    throw new Error(`${(error as Error).stack}\nkeeper said:\n${harness.log}`, { cause: error });
  } finally {
    await harness.close();
  }
}

const long_ms = 60_000;
/**
 * Such a guest must finish its I/O before the keeper may freeze it. `sleep` has no QEMU monitor for that, so
 * it is killed instead.
 */
const unholdable = { needs_drain: true };
const maySetUser = () =>
  process.getuid?.() === 0 && !execFileSync('findmnt', ['-no', 'OPTIONS', '-T', tmpdir()]).includes('nosuid');

test('guests survive a killed agent and are found by the next one, but die with the keeper', () =>
  withKeeper(async (harness) => {
    const first = await harness.agent();
    first.client.setLease(bootTimeMs() + long_ms, 1000, false);
    const { pid } = await first.client.spawn(harness.spec('web'));
    assert.equal((await first.client.spawn(harness.spec('web'))).pid, pid, 'the same tag joins');
    await assert.rejects(
      first.client.spawn(harness.spec('web', { tag: 'web:2' })),
      /is running with tag 'web:1', wanted 'web:2'/,
    );
    process.kill(first.pid, 'SIGKILL');
    const second = await harness.agent();
    assert.notEqual(second.pid, first.pid);
    assert.deepEqual(
      second.client.processes_at_start.map((p) => [p.name, p.tag, p.pid, p.frozen]),
      [['guest/web', 'web:1', pid, false]],
    );
    assert.equal(isDead(pid), false);
    await second.client.spawn(harness.spec('db')); // The lease outlives the agent.
    harness.keeper.kill('SIGKILL');
    await until('the guest dies with its keeper', () => isDead(pid));
  }));

test(
  'a program whose exec clears the parent-death signal is ended',
  { skip: !maySetUser() && 'needs root, and a temporary directory without nosuid' },
  () =>
    withKeeper(async (harness) => {
      const { client } = await harness.agent();
      client.setLease(bootTimeMs() + long_ms, 1000, false);
      const program = join(harness.dir, 'sleep');
      execFileSync('install', ['-o', '65534', '-m', '4755', '/bin/sleep', program]);
      await assert.rejects(
        client.spawn(harness.spec('web', { argv: [program, '60'] })),
        /would outlive the keeper/,
      );
      await until('it is gone', async () => (await client.list()).length === 0);
    }),
);

test('an HA-managed guest that would change its user is not started', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 1000, false);
    await assert.rejects(client.spawn(harness.spec('web', { untied: true })), /changes its user/);
  }));

test('an HA-managed guest starts only under a live lease, and other guests need none', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    await assert.rejects(client.spawn(harness.spec('web')), /no lease yet/);
    client.setLease(bootTimeMs() - 1, 1000, false);
    await assert.rejects(client.spawn(harness.spec('web')), /ran out/);
    const { pid } = await client.spawn(harness.spec('file', { protected: false }));
    assert.equal(isDead(pid), false);
    client.setLease(bootTimeMs() + long_ms * 1000, 1000, false);
    await assert.rejects(client.spawn(harness.spec('web')), /ran out/, 'a deadline days ahead is a fault');
  }));

test('lease expiry freezes paused guests until a new lease, and kills those that cannot be held', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 400, false);
    const running = await client.spawn(harness.spec('running', unholdable));
    const paused = await client.spawn(harness.spec('paused'));
    const plain = await client.spawn(harness.spec('plain', { protected: false }));
    await client.setPaused('guest/paused', true);
    const deadline_ms = bootTimeMs() + 700;
    client.setLease(deadline_ms, 400, true);
    const fenced = await new Promise<{ frozen: readonly string[]; killed: readonly string[] }>((resolve) =>
      client.onFenced(resolve),
    );
    assert.ok(bootTimeMs() >= deadline_ms + 200, 'not before deadline + K/2');
    assert.deepEqual(fenced, { frozen: ['guest/paused'], killed: ['guest/running'] });
    await until('killed', () => isDead(running.pid));
    assert.equal(isDead(paused.pid), false);
    assert.equal(isDead(plain.pid), false);
    const frozen = (await client.list()).find((p) => p.name === 'guest/paused');
    assert.equal(frozen?.frozen, true);

    client.setLease(bootTimeMs() - 5, 400, false);
    assert.equal(
      (await client.list()).find((p) => p.name === 'guest/paused')?.frozen,
      true,
      'a dead lease thaws nothing',
    );
    const thawed = new Promise<readonly string[]>((resolve) => client.onThawed(resolve));
    client.setLease(bootTimeMs() + long_ms, 400, false);
    assert.deepEqual(await thawed, ['guest/paused']);
    assert.equal((await client.list()).find((p) => p.name === 'guest/paused')?.frozen, false);
  }));

test('a guest with a device is killed when the lease expires, even if it is paused, and cannot be held', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 400, false);
    const { pid } = await client.spawn(harness.spec('gpu', { devices: ['/dev/null'] }));
    await assert.rejects(client.hold('guest/gpu'), /its devices would keep running/);
    await client.setPaused('guest/gpu', true);
    client.setLease(bootTimeMs() + 300, 400, true);
    assert.deepEqual(await new Promise((resolve) => client.onFenced(resolve)), {
      frozen: [],
      killed: ['guest/gpu'],
    });
    await until('killed', () => isDead(pid));
  }));

test('a held guest stays frozen past the fence, until the agent resumes it under a live lease', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + 500, 200, false);
    const held = await client.spawn(harness.spec('held'));
    const running = await client.spawn(harness.spec('running', unholdable));
    const isFrozen = async () => (await client.list()).find((p) => p.name === 'guest/held')?.frozen;
    await client.hold('guest/held');
    assert.equal(await isFrozen(), true);
    await client.hold('guest/held');
    await until('the fence', () => isDead(running.pid));
    assert.equal(isDead(held.pid), false);
    await assert.rejects(client.letGo('guest/held'), /ran out/);
    assert.equal(await isFrozen(), true);
    client.setLease(bootTimeMs() + long_ms, 200, false);
    assert.equal(await isFrozen(), true, 'a lease alone thaws nothing that is held');
    assert.equal(await client.letGo('guest/held'), true);
    assert.equal(await isFrozen(), false);
    assert.equal(await client.letGo('guest/held'), false);
    await assert.rejects(client.hold('guest/none'), /is not running/);
  }));

test('a frozen guest that is no longer proven paused is held, and a new lease does not thaw it', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 200, false);
    await client.spawn(harness.spec('web'));
    await client.setPaused('guest/web', true);
    client.setLease(bootTimeMs(), 200, true);
    await new Promise<unknown>((resolve) => client.onFenced(resolve));
    await client.setPaused('guest/web', false);
    client.setLease(bootTimeMs() + long_ms, 200, false);
    assert.partialDeepStrictEqual(await client.list(), [{ frozen: true, held: true }]);
    assert.equal(await client.letGo('guest/web'), true);
  }));

test('a keeper that was stopped past the deadline fences before it reads a waiting renewal', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    const deadline_ms = bootTimeMs() + 300;
    client.setLease(deadline_ms, 200, false);
    const { pid } = await client.spawn(harness.spec('web'));
    harness.keeper.kill('SIGSTOP');
    await until('stopped', () => procStat(harness.keeper.pid ?? 0)?.state === 'T');
    await until('past the fence', () => bootTimeMs() > deadline_ms + 200);
    const fenced = new Promise<{ killed: readonly string[] }>((resolve) => client.onFenced(resolve));
    client.setLease(bootTimeMs() + long_ms, 200, false); // This renewal waits in the pipe.
    harness.keeper.kill('SIGCONT');
    assert.deepEqual((await fenced).killed, ['guest/web']);
    await until('killed', () => isDead(pid));
  }));

test('the keeper reports failed starts and exits, and confirms a kill only when the group is gone', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 1000, false);
    await assert.rejects(
      client.spawn(harness.spec('bad', { argv: ['/no/such/program'] })),
      /guest\/bad could not be started.*no\/such\/program/s,
    );
    await assert.rejects(client.spawn(harness.spec('bad2', { cwd: '/no/such/directory' })), /bad2/);
    await assert.rejects(client.spawn(harness.spec('bad3', { argv: [] })), /expected a list of strings/);
    const exits: string[] = [];
    client.onExit((exit) => exits.push(`${exit.name} ${exit.code} ${exit.signal} ${exit.log_tail}`));
    await client.spawn(harness.spec('short', { argv: ['sh', '-c', 'echo last words; exec sleep 0.05; '] }));
    await until('exit told', () => exits.includes('guest/short 0 null last words'));
    const forked = await client.spawn(
      harness.spec('forked', { argv: ['sh', '-c', 'trap "" TERM; sleep 3601 & echo $!; wait'] }),
    );
    await until('child pid logged', () => /^\d+/.test(readFileSync(join(harness.dir, 'forked.log'), 'utf8')));
    const child = Number(readFileSync(join(harness.dir, 'forked.log'), 'utf8'));
    await client.kill('guest/forked', 5000);
    assert.ok(isDead(forked.pid) && isDead(child), 'the whole group is gone when kill answers');
    assert.deepEqual(await client.list(), []);
    await client.kill('guest/forked', 5000);
  }));

test('the boot number rises only with a new boot ID, and a second keeper is refused', async () => {
  const harness = await KeeperHarness.start();
  try {
    const { client } = await harness.agent();
    assert.equal(client.boot, 1);
    const rival = await KeeperHarness.start({}, harness.dir);
    const status = await new Promise((resolve) => rival.keeper.once('exit', resolve));
    assert.equal(status, 70);
    assert.match(rival.log, /already serves this data directory/);
    await rival.close(false);
  } finally {
    await harness.close(false);
  }
  const again = await KeeperHarness.start({}, harness.dir);
  try {
    assert.equal((await again.agent()).client.boot, 1);
  } finally {
    await again.close(false);
  }
  writeFileSync(join(harness.dir, 'boot-id'), 'boot-two\n');
  const rebooted = await KeeperHarness.start({}, harness.dir);
  try {
    assert.equal((await rebooted.agent()).client.boot, 2);
  } finally {
    await rebooted.close();
  }
});

test('with a hung disk, the keeper still fences guests, and refuses the master IP', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    const pipe = join(harness.dir, 'data', 'keeper.json.new');
    execFileSync('mkfifo', [pipe]); // Opening it for writing blocks until there is a reader.
    const address = { netdev: 'lo', ip: '192.0.2.9', netmask: 32, family: 4 as const, script: '' };
    const taken = client.setMaster(bootTimeMs() + long_ms, address);
    const refused = assert.rejects(taken, /its record could not be saved/);
    client.setLease(bootTimeMs() + 100, 200, false);
    await client.spawn(harness.spec('web', unholdable));
    await until('the fence falls all the same', async () => (await client.list()).length === 0);
    closeSync(openSync(pipe, 'r'));
    await refused;
  }));

test('the keeper keeps answering while a log hangs, and starts a process whose log cannot be created', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    const spec = (log_file: string) =>
      harness.spec('gate', {
        argv: ['sh', '-c', 'echo started; exec sleep 3600'],
        protected: false,
        log_may_hang: true,
        log_file,
      });
    const pipe = join(harness.dir, 'hung.log');
    execFileSync('mkfifo', [pipe]);
    const refused = assert.rejects(client.spawn(spec(pipe)), /could not be started.*see .*hung\.log/);
    await until('the process is listed', async () => (await client.list()).length === 1);
    await client.kill('guest/gate', 5000);
    await refused;

    await client.spawn(spec('/no/such/directory/gate.log'));
    await client.kill('guest/gate', 5000);

    const log = join(harness.dir, 'gate.log');
    writeFileSync(log, 'crashed\n');
    await client.spawn(spec(log));
    await until('the output is in the log', () => readFileSync(log, 'utf8') === 'started\n');
    assert.equal(readFileSync(`${log}.1`, 'utf8'), 'crashed\n');
    assert.equal(statSync(log).mode & 0o777, 0o600);
  }));

for (const signal of ['SIGKILL', 'SIGSTOP'])
  test(`after ${signal} for the agent, guests are held, and only one that cannot be held is killed`, () =>
    withKeeper(async (harness) => {
      const { client, pid: agent } = await harness.agent();
      client.setLease(bootTimeMs() + long_ms, 1000, false);
      const web = await client.spawn(harness.spec('web'));
      const plain = await client.spawn(harness.spec('plain', { protected: false }));
      const stuck = await client.spawn(harness.spec('stuck', unholdable));
      client.setLease(bootTimeMs() + 2000, 1000, true);
      await client.list();
      process.kill(agent, signal);
      await until('the fence', () => isDead(stuck.pid));
      if (signal === 'SIGSTOP') process.kill(agent, 'SIGKILL');

      const next = (await harness.agent()).client;
      const states = async () =>
        (await next.list()).flatMap(({ pid, frozen }) => (pid === stuck.pid ? [] : [[pid, frozen]]));
      next.setLease(bootTimeMs() + long_ms, 1000, false);
      assert.deepEqual(await states(), [
        [web.pid, true],
        [plain.pid, false],
      ]);
      assert.equal(await next.letGo('guest/web'), true);
      assert.deepEqual((await states())[0], [web.pid, false]);
    }));

test('SIGHUP restarts the agent, and guests keep running', () =>
  withKeeper(async (harness) => {
    const { client, pid: agent } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 1000, false);
    const { pid } = await client.spawn(harness.spec('web'));
    harness.keeper.kill('SIGHUP');
    await until('the agent has ended', () => isDead(agent));
    const next = await harness.agent();
    assert.notEqual(next.pid, agent);
    assert.deepEqual(
      (await next.client.list()).map((guest) => guest.pid),
      [pid],
    );
    assert.ok(!isDead(pid));
  }));

test('after SIGHUP, guests are held until the new agent has a lease, unless their I/O cannot be drained', () =>
  withKeeper(async (harness) => {
    const { client } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 1000, false);
    const web = await client.spawn(harness.spec('web'));
    const native = await client.spawn(harness.spec('native', unholdable));
    client.setLease(bootTimeMs() + 2000, 1000, true);
    await client.list();
    harness.keeper.kill('SIGHUP');
    const next = (await harness.agent()).client;
    await until('the fence has fallen', () => isDead(native.pid));
    assert.ok(!isDead(web.pid));
    await assert.rejects(next.letGo('guest/web'), /stays frozen/);
    next.setLease(bootTimeMs() + 2000, 1000, false);
    assert.equal(await next.letGo('guest/web'), true);
    await until('it is held again', async () => (await next.list()).some(({ frozen }) => frozen));
    assert.ok(!isDead(web.pid));
  }));

test('SIGTERM ends the agent and the guests, and the keeper exits with status 0', () =>
  withKeeper(async (harness) => {
    const { client, pid: agent } = await harness.agent();
    client.setLease(bootTimeMs() + long_ms, 1000, false);
    const { pid } = await client.spawn(harness.spec('web'));
    const status = new Promise((resolve) => harness.keeper.once('exit', resolve));
    harness.keeper.kill('SIGTERM');
    assert.equal(await status, 0);
    assert.ok(isDead(pid) && isDead(agent));
  }));

test('the keeper inhibits sleep and asks for real-time priority, which guests do not inherit', async () => {
  const bin = mkdtempSync(join(tmpdir(), 'inhibit-'));
  writeFileSync(join(bin, 'systemd-inhibit'), `#!/bin/sh\necho $$ >${bin}/pid\nexec sleep 3600\n`, {
    mode: 0o755,
  });
  const harness = await KeeperHarness.start({ PATH: `${bin}:${process.env.PATH}` });
  const policyOf = (pid: number) =>
    readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1]!.split(' ')[38];
  try {
    const { client } = await harness.agent();
    await until(
      'sleep is inhibited',
      () => existsSync(join(bin, 'pid')) && readFileSync(join(bin, 'pid')).length > 1,
    );
    await until(
      'a priority, or why not',
      () => policyOf(harness.keeper.pid!) === '2' || /cannot set real-time/.test(harness.log),
    );
    const { pid } = await client.spawn(harness.spec('file', { protected: false }));
    assert.equal(policyOf(pid), '0');
  } finally {
    await harness.close();
  }
  const inhibitor = Number(readFileSync(join(bin, 'pid'), 'utf8'));
  await until('it ends with the keeper', () => isDead(inhibitor));
  rmSync(bin, { recursive: true });
});

test('the keeper keeps answering while the record of a Xen domain hangs, and starts no unrecorded domain', async (t) => {
  const bin = mkdtempSync(join(tmpdir(), 'xl-'));
  t.after(() => rmSync(bin, { recursive: true }));
  const dom0 = 'Domain-0 0 1024 1 r----- 1.0 00000000-0000-0000-0000-000000000000 - -';
  writeFileSync(join(bin, 'xl'), `#!/bin/sh\necho Name\necho '${dom0}'\n`, { mode: 0o755 });
  const harness = await KeeperHarness.start({ PATH: `${bin}:${process.env.PATH}` });
  t.after(() => harness.close());
  const { client } = await harness.agent();
  const uuid = '11111111-2222-3333-4444-555555555555';
  const started = join(harness.dir, 'started');
  const spec = harness.spec('xen', {
    argv: ['sh', '-c', `: > ${started}; exec sleep 3600`],
    protected: false,
    domain: { uuid, hypervisor: 'xen-pvm' },
  });
  const records = join(harness.dir, 'data', 'domains');
  const record = join(records, `1.${uuid}`);
  if (detectFreezer(join(harness.dir, 'data'), process.getuid?.() ?? -1).kind === 'signals')
    return assert.rejects(client.spawn(spec), /needs cgroups/);

  mkdirSync(records);
  execFileSync('mkfifo', [record]);
  const refused = assert.rejects(client.spawn(spec), /could not be started/);
  await until('the process is listed', async () => (await client.list()).length === 1);
  await client.kill('guest/xen', 5000);
  await refused;
  assert.equal(existsSync(started), false);
  await until('the record is removed', () => !existsSync(record));

  await client.spawn(spec);
  assert.equal(readdirSync(records).length, 1);
  await client.kill('guest/xen', 5000);
  await until('the record is removed', () => readdirSync(records).length === 0);

  rmSync(records, { recursive: true });
  rmSync(started, { force: true });
  writeFileSync(records, '');
  await assert.rejects(client.spawn(spec), /could not be started.*domains/s);
  assert.equal(existsSync(started), false);
});

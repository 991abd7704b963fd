import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { SyslogSender, syslogLine } from '../../../drivers/syslog/syslog.ts';
import { parseSyslogAddress } from '../../../text/syslog-address.ts';
import type { Member } from '../../base/member-types.ts';
import { api_methods } from '../api/api-methods.ts';
import { Audit } from './audit.ts';
import { recordCall } from './calls.ts';
import { describeCall } from './describe.ts';
import { recorded_methods, unrecorded_methods } from './method-rules.ts';
import { type AuditEvent, type AuditFilter, cursorOf, makeRecord } from './record.ts';
import { aggregateRefusals } from './refusals.ts';
import { day_s, keptFiles } from './retention.ts';
import { TrailFiles } from './trail-files.ts';

const event: AuditEvent = { kind: 'job', user: 'user alice', address: '::1', action: 'X', result: 'success' };
const recordsOf = (count: number, day: number, more: Partial<AuditEvent> = {}) =>
  Array.from({ length: count }, (_, at) =>
    makeRecord({ ...event, ...more }, `${day} ${at} ${more.kind}`, day * day_s + (at % 7), 'n1'),
  );

function setUp(t: TestContext, bytes = 1 << 24, spare_bytes = 0) {
  const dir = mkdtempSync(join(tmpdir(), 'audit-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const files = new TrailFiles(dir, () => ({ days: 365, bytes }), spare_bytes);
  return {
    dir,
    files,
    read: (filter: Partial<AuditFilter> = {}) => files.read({ limit: 1000, ...filter }, t.signal),
  };
}

test('method-rules.ts lists every API method exactly once', () => {
  assert.deepEqual(
    [...Object.keys(recorded_methods), ...unrecorded_methods].sort(),
    Object.keys(api_methods).sort(),
  );
});

test('only allowed values are recorded, whatever the shape of the parameters', () => {
  const op = { OP_ID: 'OP_X', instance_name: 'web1', osparams: { key: 'SECRET' }, name: { a: 'SECRET' } };
  assert.deepEqual(describeCall('submit', { jobs: [{ ops: [op, null] }] }, { jobs: [7] }), [
    { action: 'X', objects: ['web1'], details: { parameters: 'osparams' }, job: 7 },
  ]);
  assert.doesNotMatch(JSON.stringify(describeCall('new.method', { name: 'SECRET' }, 'SECRET')), /SECRET/);
});

test('a method that ends the agent is recorded before it runs, and its answer does not wait', async () => {
  const order: string[] = [];
  await recordCall(
    async ({ result }) => void order.push(result),
    event,
    'cluster.leave',
    {},
    async () => order.push('run'),
  );
  assert.deepEqual(order, ['requested', 'run']);
});

test('pages yield each record once, and filters select', async (t) => {
  const { files, read } = setUp(t);
  const all = [
    ...recordsOf(1500, 1),
    ...recordsOf(30, 2, { kind: 'refusal', user: 'token ci', objects: ['é.example'] }),
  ];
  await files.add(all);
  const seen: string[] = [];
  for (let page = await read(); page.length > 0; page = await read({ cursor: seen.at(-1) }))
    seen.push(...page.map(cursorOf));
  assert.deepEqual(seen, all.map(cursorOf).sort().reverse());
  for (const filter of [{ user: 'ci' }, { object: 'é' }, { kind: 'refusal' }, { since: 2 * day_s }] as const)
    assert.equal((await read(filter)).length, 30);
  assert.deepEqual(await read({ until: day_s }), []);
});

test('altered and torn lines are skipped, and adding the records again repairs the file', async (t) => {
  const { dir, files, read } = setUp(t);
  const digest = async () => (await files.summaries())[0]?.digest;
  await files.add(recordsOf(5, 0));
  const intact = await digest();
  const path = join(dir, '1970-01-01.actions');
  writeFileSync(path, readFileSync(path, 'utf8').replace('alice', 'alicf').slice(0, -9));
  assert.equal((await read()).length, 3);
  assert.notEqual(await digest(), intact);
  await files.add(recordsOf(5, 0));
  assert.equal(await digest(), intact);
});

test('old days are deleted, and refusals push out only refusals', async (t) => {
  const { dir, files } = setUp(t, 24_000);
  await files.add([...recordsOf(1, 0), ...recordsOf(1, 1)]);
  for (let day = 2; day < 20; day++) await files.add(recordsOf(10, day, { kind: 'refusal' }));
  await assert.rejects(files.prune(366 * day_s, () => Promise.reject(new Error('no quorum'))));
  assert.equal(readdirSync(dir).length, 20);
  await files.prune(366 * day_s, async () => undefined);
  assert.deepEqual(readdirSync(dir), ['1970-01-02.actions', '1970-01-20.refusals']);
});

test('the last free space is left alone', async (t) => {
  await assert.rejects(setUp(t, 1 << 20, 2 ** 60).files.add(recordsOf(1, 0)), /MiB are free/);
});

test('recording returns despite an unusable disk, an older node and a hung node', async (t) => {
  const data_dir = join(setUp(t).dir, 'file');
  writeFileSync(data_dir, '');
  const logged: string[] = [];
  const watch = () => () => undefined;
  const audit = new Audit({
    options: { data_dir, name: 'n1' },
    file: { member: 1, cluster_uuid: 'c' },
    onChanges: watch,
    state: {
      get: () => undefined,
      list: (table: string) =>
        table === 'nodes' ? [1, 2, 3].map((member) => ({ member, health: 'member' })) : [],
    },
    mesh: {
      handle: watch,
      onPeer: watch,
      call: (member: number) =>
        member === 2 ? Promise.reject(new Error('unknown method')) : Promise.withResolvers().promise,
    },
    env: {
      now_ms: () => 0,
      wall_s: () => 0,
      uuid: () => 'u',
      log: (_level: string, message: string) => logged.push(message),
      after(delay_ms: number, act: () => void) {
        const timer = setTimeout(act, delay_ms);
        return () => clearTimeout(timer);
      },
    },
  } as unknown as Member);
  await audit.record({ ...event, kind: 'login' });
  await audit.stop();
  assert.deepEqual(logged, ['cannot store audit records']);
});

test('a flood of refusals makes few records, loses no count and hides no user', () => {
  const emitted: AuditEvent[] = [];
  const refusals = aggregateRefusals(
    () => () => undefined,
    (each) => emitted.push(each),
  );
  for (let at = 0; at < 5000; at++) refusals.add({ ...event, user: '', address: `::${at % 100}` });
  refusals.add(event);
  assert.equal(emitted.at(-1)?.user, event.user);
  refusals.flush();
  assert.equal(emitted.length, 22);
  assert.equal(
    emitted.reduce((sum, { count = 1 }) => sum + count, 0),
    5001,
  );
});

test('text cannot forge a syslog message', async (t) => {
  const server = createSocket('udp4').bind(0, '127.0.0.1');
  await once(server, 'listening');
  const sender = new SyslogSender(assert.ifError);
  t.after(() => [sender.close(), server.close()]);
  const [record] = recordsOf(1, 0, { objects: ['a\n<13>1 "é\u2028\u001b'] });
  sender.send(`udp://127.0.0.1:${server.address().port}`, syslogLine('n1', record!));
  const line = String((await once(server, 'message'))[0]);
  assert.match(line, /^<109>1 1970-\S+ n1 skein - job - \{[ -;=-~]+$/);
  assert.deepEqual(JSON.parse(line.slice(line.indexOf('{'))), record);
});

test('the queue for a syslog server that does not read is bounded', async (t) => {
  const server = createServer({ pauseOnConnect: true }, (socket) => socket.unref()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const errors: Error[] = [];
  const sender = new SyslogSender((error) => errors.push(error));
  t.after(() => [sender.close(), server.close()]);
  for (let sent = 0; sent < 1000 && errors.length === 0; sent++) {
    sender.send(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`, 'x'.repeat(100_000));
    await new Promise(setImmediate);
  }
  assert.match(String(errors[0]), /does not accept data/);
});

test('a syslog address needs a protocol, an IP address and a valid port', () => {
  assert.deepEqual(parseSyslogAddress('tcp://[::1]'), { tcp: true, host: '::1', port: 514 });
  for (const url of ['127.0.0.1', 'udp://localhost', 'udp://127.0.0.256', 'tcp://127.0.0.1:65536'])
    assert.equal(parseSyslogAddress(url), null);
});

test('a wrong clock deletes no day, and a day from the future does not push out today', async (t) => {
  const { dir, files } = setUp(t);
  await files.add([...recordsOf(1, 0), ...recordsOf(1, 1)]);
  const prune = (age_s: number) =>
    files.prune(
      4_000 * day_s,
      async () => undefined,
      async () => () => age_s,
    );
  await prune(364 * day_s);
  assert.equal(readdirSync(dir).length, 2);
  await prune(365 * day_s);
  assert.equal(readdirSync(dir).length, 0);
  const sizes = new Map([
    ['1970-01-02.actions', 500],
    ['1980-01-01.actions', 500],
  ]);
  assert.deepEqual(keptFiles(sizes, { days: 365, bytes: 800 }, day_s + 0.5), ['1970-01-02.actions']);
});

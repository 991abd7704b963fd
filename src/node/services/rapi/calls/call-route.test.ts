import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opcodes } from '../../../../ops/opcodes/registry.ts';
import { tokenGuard } from '../../access/token-guard.ts';
import { api_methods } from '../../api/api-methods.ts';
import { unrecorded_methods } from '../../audit/method-rules.ts';
import { public_opcodes } from '../public-opcodes.ts';
import { sessionServer } from '../testing/session-server.ts';
import { reserved_params } from './offered-methods.ts';
import { command_opcodes, remoteSubmission } from './remote-jobs.ts';

const line = (method) => `POST /skein/v1/calls/${method}`;
const stop = { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web.shop' };
const jobOf = (op, more = {}) => ({ request_id: 'a-request', jobs: [{ ops: [op], ...more }] });

test('what gives root on a host is refused even to an administrator', async (t) => {
  const admin = await (await sessionServer(t)).user('alice', 'admin');
  const local = Object.keys(api_methods).filter((name) => api_methods[name].access === 'root');
  for (const name of [
    'node.command',
    'node.copy-file',
    'cluster.recover',
    'cluster.leave',
    'host.check',
    'host.survey',
    'test.propose',
  ])
    assert.ok(local.includes(name), name);
  for (const name of local) assert.equal(await admin.status(line(name), {}), 403, name);
  const others = [...opcodes.keys()].filter((id) => ![...public_opcodes, ...command_opcodes].includes(id));
  for (const id of ['RESTRICTED_COMMAND', 'HOOKS_RUN', 'CLUSTER_DESTROY', 'CLUSTER_RENEW_CRYPTO'])
    assert.ok(others.includes(`OP_${id}`));
  for (const OP_ID of others) assert.equal(await admin.status(line('submit'), jobOf({ OP_ID })), 403, OP_ID);
});

test('a reader can call no method that the audit trail records, and submit no opcode of the commands', async (t) => {
  const { state } = await sessionServer(t);
  const guard = tokenGuard(() => ({
    state,
    token: { name: 'a', uuid: 'a', rights: ['*:read'] },
    is_user: true,
  }));
  const refuses = (name, params) =>
    assert.rejects(
      guard(name, params, async () => null),
      { status: 403 },
      name,
    );
  for (const name of Object.keys(api_methods).filter((each) => !unrecorded_methods.has(each)))
    await refuses(name, { ...jobOf(stop), job: 1, name: 'a', instance: 'web.shop' });
  for (const OP_ID of command_opcodes.filter((id) => !id.includes('QUERY')))
    await refuses('submit', jobOf({ ...stop, OP_ID, instances: [stop] }));
});

test('a token cannot set a DNS script, and cannot pair sites if it expires', async (t) => {
  const { state } = await sessionServer(t);
  const call = (expires, name, params = {}) =>
    tokenGuard(() => ({
      state,
      token: { name: 'a', uuid: 'a', rights: ['*:*', 'instance:console'], expires },
    }))(name, params, async () => null);
  await call(null, 'acme.enable', { settings: { challenge: { type: 'http-01' } } });
  await assert.rejects(
    call(null, 'acme.enable', { settings: { challenge: { type: 'dns-01' } } }),
    /runs as root/,
  );
  for (const name of ['site.add', 'site.join', 'config-backup.restore']) {
    await call(null, name);
    await assert.rejects(call(1, name), /lasting access/);
  }
});

test('a client can set neither who it is nor what only the cluster may say', async (t) => {
  const { user, browser, world } = await sessionServer(t);
  const alice = await user('alice', 'operator');
  for (const name of reserved_params)
    assert.equal(await alice.status(line('query2'), { what: 'job', [name]: [] }), 403, name);
  for (const name of ['reason', 'priority', 'depends', 'skein_repair'])
    assert.equal(await alice.status(line('submit'), jobOf({ ...stop, [name]: [] })), 403, name);
  assert.equal((await alice.ask(line('submit'), { jobs: 7 })).text.includes('"code":"invalid"'), true);
  const of_file = { authorization: `Basic ${btoa('writer:pw')}` };
  assert.equal(await browser().status(line('submit'), jobOf(stop), of_file), 403);
  assert.equal(await browser().status(line('submit'), jobOf(stop)), 401);
  assert.deepEqual(world.submitted, []);

  const reason = ['skein:local', 'skein:token', 'gnt:watcher', 'gnt:user'].map((source) => [
    source,
    'root',
    0,
  ]);
  await alice.ask(line('submit'), jobOf(stop, { reason }));
  assert.deepEqual(
    world.submitted[0].reason.map(([source]) => source),
    ['gnt:user', 'skein:user'],
  );
  assert.partialDeepStrictEqual(world.audited.at(-1), { user: 'user alice', result: 'submitted' });
  assert.notEqual(
    remoteSubmission('a', jobOf(stop)).request_id,
    remoteSubmission('b', jobOf(stop)).request_id,
  );
});

test('a repeated submission returns its job, although the object is gone', async (t) => {
  const { state, user, propose } = await sessionServer(t);
  const [alice, bob] = [await user('alice', 'instance:*:*.shop'), await user('bob', 'instance:*:*.shop')];
  const removal = jobOf({ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'gone.shop' });
  const mark = `alice ${state.get('users', 'alice').uuid}`;
  const { request_id, jobs } = remoteSubmission(`user ${mark}`, removal);
  const job = { ...jobs[0], priority: 0, depends: [], reason: [['skein:user', mark, 0]] };
  await propose({ type: 'job-submit', time: 1, request_id, jobs: [job] });
  assert.equal((await alice.ask(line('submit'), removal)).text, '{"result":{"jobs":[1]}}\n');
  assert.equal(await bob.status(line('submit'), removal), 403);
});

test('an answer that is too large has an error status, as on the other routes', async (t) => {
  const admin = await (await sessionServer(t)).user('alice', 'admin');
  const { status, text } = await admin.ask(line('config.get'), {});
  assert.match(text, /the answer is too large/);
  assert.equal(status, 400);
});

import assert from 'node:assert/strict';
import test from 'node:test';
import { runCli } from '../../testing/fake-agent.ts';

const run = (...argv: string[]) => runCli('/nonexistent/socket', ['instance', 'list-parameters', ...argv]);

test('lists the parameters of kvm without an agent', async () => {
  const { status, out } = await run();
  assert.equal(status, 0);
  assert.match(out, /^disk_aio \(default: threads\)\n.+\n {4}Values: threads \| native \| io_uring$/m);
});

test('--json has the type, the choices and the default', async () => {
  const rows = JSON.parse((await run('fake', '--json')).out) as Record<string, unknown>[];
  const mode = rows.find(({ name }) => name === 'migration_mode');
  assert.deepEqual([mode?.type, mode?.choices, mode?.default], ['string', ['live', 'non-live'], 'live']);
});

test('an unknown hypervisor is a usage error', async () => {
  const { status, err } = await run('vmware');
  assert.equal(status, 2);
  assert.match(err, /unknown hypervisor "vmware": expected one of kvm, fake/);
});

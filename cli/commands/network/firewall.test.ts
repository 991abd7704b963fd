import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { resetFakeCluster } from '../../testing/fake-rows.ts';
import { instanceInfoLines } from '../instance/instance-info.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => resetFakeCluster(agent));

const run = (line: string, ...rest: string[]) => runCli(agent.socket, [...line.split(' '), ...rest]);

async function opOf(line: string, ...rest: string[]): Promise<unknown> {
  await run(line, ...rest, '--submit');
  const { params } = agent.requests.findLast(({ method }) => method === 'submit')!;
  return (params.jobs as { ops: unknown[] }[])[0]!.ops[0];
}

test('the options become the parameters of opcodes', async () => {
  assert.deepEqual(await opOf('firewall add web', '--allow', 'in tcp 80,443', '--allow', 'in icmp'), {
    OP_ID: 'OP_FIREWALL_ADD',
    firewall_name: 'web',
    allow: ['in tcp 80,443', 'in icmp'],
  });
  assert.deepEqual(await opOf('firewall modify web', '--drop', 'out any', '--remove-allow', 'in icmp'), {
    OP_ID: 'OP_FIREWALL_SET_PARAMS',
    firewall_name: 'web',
    add_drop: ['out any'],
    remove_allow: ['in icmp'],
  });
  assert.deepEqual(
    await opOf('network add a --network 10.0.0.0/24 --overlay --no-source-check --firewall b,c'),
    {
      OP_ID: 'OP_NETWORK_ADD',
      network_name: 'a',
      network: '10.0.0.0/24',
      skein_overlay: true,
      skein_source_check: false,
      skein_firewall: ['b', 'c'],
    },
  );
  assert.deepEqual(
    await opOf('network modify a --firewall none --mtu default --dhcp --remove-forward tcp:80'),
    {
      OP_ID: 'OP_NETWORK_SET_PARAMS',
      network_name: 'a',
      skein_firewall: [],
      skein_mtu: 0,
      skein_dhcp: true,
      skein_remove_forwards: ['tcp:80'],
    },
  );
});

test('check prints the verdict with its reasons, or JSON', async () => {
  const ends = { from: '192.0.2.1', source: '192.0.2.1', to: 'web:0', destination: '192.0.2.2' };
  const answer = {
    allowed: false,
    paths: [{ ...ends, family: 'IPv4', allowed: false, steps: [{ reason: 'web:0 drops it' }] }],
  };
  agent.handle('firewall.check', () => answer);
  const line = 'firewall check 192.0.2.1 web tcp 22';
  assert.equal(
    (await run(line)).out,
    'Dropped: IPv4 from 192.0.2.1 to web:0 (192.0.2.2)\n  web:0 drops it\n',
  );
  assert.deepEqual(agent.requests.at(-1)?.params, {
    from: '192.0.2.1',
    to: 'web',
    protocol: 'tcp',
    port: 22,
  });
  assert.deepEqual(JSON.parse((await run(line, '--json')).out), answer);
});

test('instance info shows the filter under its NIC', () => {
  const row = {
    'nic.macs': ['aa:00:00:00:00:01'],
    'nic.firewalls': [['admin', 'web']],
    'nic.source_checks': [true],
  };
  assert.match(instanceInfoLines(row).join(''), /NIC 0:.*Security groups: +admin, web +Source check: +yes/);
});

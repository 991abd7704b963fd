import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAgentOptions } from './agent-options.ts';

const listen = (value: string): readonly string[] => parseAgentOptions(['--listen', value], {}).listen;

test('--listen takes IP:PORT, an address alone or a multiaddr', () => {
  for (const [value, expected] of [
    ['192.0.2.11:1830', '/ip4/192.0.2.11/tcp/1830'],
    ['192.0.2.11', '/ip4/192.0.2.11/tcp/1820'],
    ['[2001:db8::11]:1830', '/ip6/2001:db8::11/tcp/1830'],
    ['[::]', '/ip6/::/tcp/1820'],
    ['2001:db8::11', '/ip6/2001:db8::11/tcp/1820'],
    ['/ip6/::1/tcp/1830', '/ip6/::1/tcp/1830'],
  ] as const)
    assert.deepEqual(listen(value), [expected]);
});

test('--listen refuses names, wrong families and ports without room for the next two', () => {
  for (const value of ['', 'host1:1820', ':1820', '192.0.2.11:', '/ip4/::1/tcp/1820', '[fe80::1%eth0]:1820'])
    assert.throws(() => listen(value), /expected IP:PORT/, value);
  for (const value of ['192.0.2.11:0', '192.0.2.11:65534'])
    assert.throws(() => listen(value), /expected a port from 1 to 65533/, value);
});

test('the monitoring agent is open to the network only on request', () => {
  const mond = (line: string, env = {}) => {
    const address = parseAgentOptions(line.match(/\S+/g) ?? [], env).mond;
    return address && `${address.host} ${address.port}`;
  };
  for (const [line, expected] of [
    ['', '127.0.0.1 1815'],
    ['--listen 192.0.2.11', '127.0.0.1 1815'],
    ['--listen 127.0.0.5', '127.0.0.5 1815'],
    ['--rapi-require-authentication', undefined],
    ['--rapi-listen none', undefined],
    ['--mond-listen none', undefined],
    ['--mond-listen :1900', '127.0.0.1 1900'],
    ['--mond-listen ::', ':: 1815'],
    ['--rapi-listen none --mond-listen [2001:db8::1]:1900', '2001:db8::1 1900'],
  ] as const)
    assert.equal(mond(line), expected, line);
  assert.equal(mond('', { SKEIN_MOND_LISTEN: '192.0.2.11' }), '192.0.2.11 1815');
  for (const value of ['host1', '192.0.2.11:x', '192.0.2.11:70000'])
    assert.throws(() => mond(`--mond-listen ${value}`), /--mond-listen .*expected ADDRESS:PORT/, value);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formerName } from './former-names.ts';

test('a removed node is named by the evidence on which an instance left it', () => {
  const from = { node: 'gone', boot: 1, epoch: 1 };
  const logOf = (text: string) => [
    { node: 'next', boot: 1, epoch: 2, time: 1, from, evidence: { kind: 'stopped', text } as const },
  ];
  for (const text of [
    'stopped on node n3.example by job 4',
    'did not start on node n3.example, and was stopped there by job 4',
    'sent from node n3.example in 7 ms by job 4',
    'node n3.example is in boot 2; the instance was owned in boot 1',
    'n3.example is down: no heartbeat for 26 s (failover timeout: 25 s)',
    'n3.example has rebooted (boot 1, now 2)',
    'root confirmed that n3.example is powered off in boot 1; no heartbeat for 30 s',
    '/bin/oob reports that n3.example is powered off',
    'the keeper of n3.example has stopped the instance (boot 1) and released it for failover',
    'n3.example not heard for 25689 ms since its last renewal, T is 25440 ms',
    'root said that n3.example is off in boot 1; not heard for 30000 ms',
    '/bin/oob says that n3.example has no power',
    'the keeper of n3.example has ended it in boot 1, and never starts it again under this epoch',
  ])
    assert.equal(formerName(logOf(text), 'gone'), 'n3.example', text);
  assert.equal(formerName(logOf('stopped on node n3 by job 4'), 'next'), undefined);
});

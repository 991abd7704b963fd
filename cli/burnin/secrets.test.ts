import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Run } from './run.ts';

test('neither the printed nor the stored result of a step contains a secret', async () => {
  let printed = '';
  const session = { terminal: { err: (text) => (printed += text) } };
  const run = new Run(session, {
    disk_params: { provider: 'san', san_password: 'hunter2' },
    nic_params: {},
    hvparams: {},
  });
  await run.step({ subject: 'ext', step: 'start', nodes: ['n1'] }, async () => {
    throw new Error(
      'san: login "hunter2" to iscsi://admin:letmein@192.0.2.7/lun?key=abc1 failed, token=xyz9',
    );
  });
  for (const text of [printed, JSON.stringify(run.results)]) {
    assert.doesNotMatch(text, /hunter2|letmein|abc1|xyz9/);
    assert.match(text, /san: login .*192\.0\.2\.7.* failed/);
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testBmcs } from './bmcs.ts';

async function burnIn(problems) {
  const answers = { 'power-status': { powered: true }, health: [['Power', 'UNKNOWN']] };
  const run = {
    skipped: [],
    query: async () => [{ name: 'n1', bmc: 'redfish://bmc1' }],
    job: async ({ command }) => ({ ops: [{ result: [[null, [0, answers[command]]]] }] }),
    ask: async () => ({ problems }),
    step: (_what, work) => work(),
  };
  await testBmcs(run, [{ name: 'n1' }]);
  return run.skipped;
}

test('parts that cannot be read are listed as not tested', async () => {
  assert.equal((await burnIn([]))[0], 'Power on n1, because its BMC gives no status for them');
});

test('a part that was failing still fails the burn-in when it cannot be read', async () => {
  const failing = { kind: 'hardware-failing', subject: { name: 'n1' }, text: 'PSU2 is critical.' };
  await assert.rejects(burnIn([failing]), /PSU2 is critical/);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { init, stateWith } from '../../../../config/testing/fixtures.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { createTargetProbe } from './target-probe.ts';

async function remedyIf(readTexts: () => Promise<unknown>, problem: object | null = null): Promise<string> {
  const real = stateWith(init);
  const node_uuid = real.list('nodes')[0]!.uuid;
  const target = { name: 'vault', kind: 'directory', location: '/backups', node: node_uuid };
  const signs = async () => '';
  const probe = createTargetProbe({
    node_uuid,
    state: {
      get: (table, key) => real.get(table, key),
      list: (table) => (table === 'backup_targets' ? [target] : real.list(table)),
    },
    env: { wall_s: () => 0 },
    mesh: { handle: () => undefined },
    measures: { storage: { problemOf: async () => problem } },
    drivers: {
      paths: { targets: { ofPrograms: signs, ofFile: signs } },
      backup_stores: { directory: () => ({ readTexts }), encoded: (store) => store },
    },
  } as never);
  return (await probe!.run(true))[0]!.remedy;
}

test('only a target that is not mounted gets the advice to mount it', async () => {
  assert.match(await remedyIf(async () => [null, null]), /^Mount/);
  const hanging = () => Promise.reject(new DriverError('timeout', '/backups does not answer'));
  assert.match(await remedyIf(hanging), /^Check the file server/);
  const hung_write = { kind: 'hangs', text: 'does not answer' };
  assert.match(await remedyIf(async () => ['marker', 'claim'], hung_write), /^Check the file server/);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SecureBootReport } from '../../../src/config/hypervisors/secure-boot-report.ts';
import type { Session } from '../../runtime/session.ts';
import type { Host } from '../plan.ts';
import { Run } from '../run.ts';
import type { Settings } from '../settings.ts';
import { testPrograms } from './programs.ts';

const lacking: SecureBootReport = {
  certificates: { present: [], missing: ['Windows UEFI CA 2023'] },
  problem: 'install python3-virt-firmware',
};
const reports: Readonly<Record<string, SecureBootReport>> = {
  n1: { certificates: { present: [], missing: [] }, problem: null },
  n2: lacking,
  n3: { certificates: null, problem: 'ovmf is missing' },
  n4: lacking,
};

test('only a host whose guests get all certificates passes, and the others are skipped with a remedy', async () => {
  const session = {
    terminal: { err: () => undefined },
    call: async (_method: string, { node }: { readonly node: string }) => reports[node],
  } as unknown as Session;
  const run = new Run(session, {} as Settings);
  run.ask = (call) => call(session);
  const hosts = Object.keys(reports).map((name) => ({ name }) as Host);
  await testPrograms(run, hosts);
  assert.deepEqual(
    run.results.map(({ subject, step, nodes, error }) => [subject, step, nodes, error]),
    [['hardware', 'secure boot', ['n1'], null]],
  );
  assert.deepEqual(run.skipped, [
    'the Secure Boot certificates of 2023 on n2, n4, because new guests there do not get them: install python3-virt-firmware',
    'Secure Boot on n3, because ovmf is missing',
  ]);
});

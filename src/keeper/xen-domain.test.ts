import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from './testing/keeper-harness.ts';
import { DomainRecords } from './xen-domain.ts';

test('the next keeper destroys a domain that was started while its earlier record was being removed', async (t) => {
  const data_dir = mkdtempSync(join(tmpdir(), 'domains-'));
  t.after(() => rmSync(data_dir, { recursive: true }));
  mkdirSync(join(data_dir, 'domains'));
  const uuid = '11111111-2222-3333-4444-555555555555';
  const records = new DomainRecords(data_dir, 3);
  const earlier = records.fileFor(uuid);
  writeFileSync(earlier, '');
  records.remove(earlier);
  writeFileSync(records.fileFor(uuid), '');
  await until('the earlier record is removed', () => !existsSync(earlier));

  const lines = [
    'Name',
    'Domain-0 0 1024 1 r----- 1.0 00000000-0000-0000-0000-000000000000 - -',
    `web 7 128 1 r----- 1.0 ${uuid} - -`,
  ];
  const commands = [];
  async function xl(args) {
    if (args[0] === 'list') return lines.join('\n');
    commands.push(args.join(' '));
    lines.pop();
    return '';
  }
  const tools = { xl, isDrained: async () => true, sleep: () => Promise.resolve() };
  await new DomainRecords(data_dir, 3).sweep(assert.fail, tools);
  assert.deepEqual(commands, ['destroy 7']);
});

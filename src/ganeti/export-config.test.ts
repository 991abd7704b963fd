import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ExportConfig, isScriptDump, readExportConfig, writeExportConfig } from './export-config.ts';

const config: ExportConfig = {
  name: 'web1',
  time: 1_700_000_000,
  source: 'node-uuid',
  os: 'debootstrap+default',
  disk_template: 'plain',
  hypervisor: 'kvm',
  private_names: [],
  tags: ['a', 'b:c'],
  hvparams: { acpi: 'True', security_model: 'none', kernel_path: '', uefi: 'True' },
  beparams: { maxmem: '512', memory: '512', vcpus: '2' },
  osparams: { note: '50% of\n\n[it] = this' },
  nics: [
    {
      mac: 'aa:00:00:00:00:01',
      ip: null,
      network: null,
      name: 'x',
      mode: 'bridged',
      link: 'br0',
      vlan: null,
    },
  ],
  disks: [
    { dump: 'one', size_mib: 8, name: null },
    { dump: 'two', size_mib: 16, name: 'data' },
  ],
};
const text = writeExportConfig(config);

test('a description is read as it was written, also with CRLF', () => {
  assert.deepEqual(readExportConfig(text), config);
  assert.deepEqual(readExportConfig(text.replaceAll('\n', '\r\n')), config);
});

test('it is written as Python reads it, and Ganeti sees only its own hypervisor parameters', () => {
  assert.match(text, /\[os\]\nnote = 50%% of\n\t\n\t\[it\] = this\n/);
  assert.match(text, /\[hypervisor\]\nacpi = True\nsecurity_model = none\nkernel_path = \n\n/);
  assert.match(text, /\[skein_hypervisor\]\nuefi = True\n/);
});

test('only the names of private parameters are read', () => {
  const read = readExportConfig(text.replace('[os_private]\n', '$&password = hunter2\n'));
  assert.deepEqual(read, { ...config, private_names: ['password'] });
});

test('a damaged description is refused with its reason', () => {
  for (const [from, to, reason] of [
    ['version = 0', 'version = 1', /version 1: expected 0/],
    ['disk0_dump = one', 'disk0_dump = ../one', /in the same directory/],
    ['disk0_dump = one', 'disk0_dump = ..', /in the same directory/],
    ['disk0_size = 8', 'disk0_size = 8G', /expected a whole number/],
    ['disk_count = 2', 'disk_count = 3', /not numbered from 0 to 2/],
    ['disk1_', 'disk2_', /not numbered from 0 to 1/],
    ['[instance]', '[other]', /lacks the section/],
    ['[os_private]', '[os_private]\nhunter2', /^line \d+ is neither (?!.*hunter2)/],
    ['name = web1', 'name = web1\nNAME = web2', /repeats a key/],
  ] as const)
    assert.throws(() => readExportConfig(text.replaceAll(from, to)), { message: reason }, to);
});

test('a dump is the output of a script if there is an OS and it is not named .raw', () => {
  const kinds = [
    isScriptDump('os', { dump: 'a' }),
    isScriptDump('os', { dump: 'a.raw' }),
    isScriptDump(null, { dump: 'a' }),
  ];
  assert.deepEqual(kinds, [true, false, false]);
});

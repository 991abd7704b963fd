import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { localHost } from '../source-host.ts';
import type { GuestState } from '../types.ts';
import { pacemakerOn } from './pacemaker.ts';
import { stateOf } from './state.ts';
import { domainXml } from './testing/samples.ts';
import { Virsh } from './virsh.ts';

const stopped = 'Id: -\nState: shut off\nPersistent: yes\nAutostart: disable\nManaged save: no\n';
const read = (text: string): GuestState => stateOf(text, (...words) => words);

test('only a complete report of a stopped guest counts as stopped', () => {
  assert.deepEqual(read(stopped), { obstacles: [], unknown: null });
  for (const text of ['', stopped.replace('shut off', 'no state'), stopped.replace(': no', ': unknown')])
    assert.notEqual(read(text).unknown, null);
  for (const state of ['paused', 'pmsuspended', 'crashed'])
    assert.equal(read(stopped.replace('shut off', state)).obstacles[0]?.remedy, null);
  assert.deepEqual(read(`${stopped}Autostart Once: enable\n`).obstacles[0]?.remedy?.undo, [
    'autostart',
    '--once',
  ]);
});

test('a libvirt that does not run QEMU on the source itself is refused', async () => {
  for (const LIBVIRT_DEFAULT_URI of ['qemu+ssh://kvm2.invalid/system', 'lxc:///system'])
    await assert.rejects(Virsh.on(localHost({ ...process.env, LIBVIRT_DEFAULT_URI })), /expected qemu:/);
});

test("Pacemaker's resources are matched by the name in their XML", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-pacemaker-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const resources = `<resources><group id="g"><primitive id="shop" type="VirtualDomain"><instance_attributes>
    <nvpair name="config" value="${dir}/a.xml"/></instance_attributes></primitive></group></resources>`;
  const state = (name: string) => pacemakerOn(localHost({ PATH: `${dir}:${process.env.PATH}` }))(name);
  writeFileSync(join(dir, 'cibadmin'), '#!/bin/sh\ncat "$0.xml"', { mode: 0o700 });
  assert.match((await state('web1')).unknown!, /does not answer/);
  writeFileSync(join(dir, 'cibadmin.xml'), resources);
  assert.match((await state('web1')).unknown!, /shop cannot be read/);
  writeFileSync(join(dir, 'a.xml'), domainXml());
  assert.match((await state('web1')).obstacles[0]!.reason, /Pacemaker resource shop/);
  assert.deepEqual(await state('web2'), { obstacles: [], unknown: null });
});

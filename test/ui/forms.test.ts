/** The pure parts of the forms: errors at fields, what an edit sends, and titles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import * as z from 'zod';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import { failureText } from '../../src/text/terms.ts';
import { fieldError } from '../../ui/actions/refusal.ts';
import { cloudInitAction, passwordProblem, userDataOf } from '../../ui/instances/settings/cloud-init.ts';
import { blank_nic, nicChanges } from '../../ui/instances/settings/nic-settings.ts';
import { whyParagraphs } from '../../ui/instances/why-text.ts';
import { jobTitle } from '../../ui/jobs/job-text.ts';
import { op_titles } from '../../ui/jobs/op-titles.ts';

test('an error goes to the field of its parameter, and to no other', () => {
  const of_opcode = failureText(
    'Invalid body parameters: OP_IMAGE_ADD: invalid image_name "a: b": expected letters',
  );
  assert.equal(fieldError(of_opcode, 'image_name'), 'Enter letters.');
  assert.equal(fieldError(of_opcode, 'name'), null);
  const { error } = z.object({ name: z.string('the name is missing') }).safeParse({});
  assert.equal(
    fieldError(`user.add: ${z.prettifyError(error!).replaceAll('\n', ' ')}`, 'name'),
    'The name is missing.',
  );
  assert.equal(
    fieldError('address ::1 is reserved; use another, or --no-conflicts-check', /address/),
    'Address ::1 is reserved; use another.',
  );
});

test('a password joins the user data as valid YAML, or is refused', () => {
  const password = `a"b\\: #'ü`;
  assert.deepEqual(parse(userDataOf('#cloud-config\npackages:\n  - git', password)), {
    packages: ['git'],
    password,
    chpasswd: { expire: false },
  });
  assert.match(userDataOf('', password), /^#cloud-config\n/);
  assert.equal(passwordProblem('#cloud-config\n---\na: 1', password), null);
  for (const text of [
    '#!/bin/sh\nid',
    '#cloud-config\n{a: 1}',
    '#cloud-config\n  a: 1',
    '#cloud-config\npassword: x',
  ])
    assert.ok(passwordProblem(text, password), text);
});

test('hidden cloud-init values are not written back', () => {
  const ssh_keys = 'ssh-rsa AAAA token=<redacted>';
  const stored = { 'cloud-init-ssh-keys': ssh_keys, 'cloud-init-user-data': '<redacted>' };
  assert.deepEqual(cloudInitAction('a', stored, { ssh_keys, dns: '::1', user_data: null }).jobs, [
    [
      {
        OP_ID: 'OP_INSTANCE_SET_PARAMS',
        instance_name: 'a',
        osparams: { 'cloud-init': 'yes', 'cloud-init-dns': '::1' },
      },
    ],
  ]);
});

test('an edit of a NIC sends only what changes', () => {
  const nic = { ...blank_nic, network: 'lan', ip: '192.0.2.5', mac: 'aa:00:00:00:00:01' };
  assert.deepEqual(nicChanges(nic, nic), {});
  assert.deepEqual(nicChanges(nic, { ...nic, ip: '' }), { ip: 'pool' });
  assert.deepEqual(nicChanges(nic, { ...nic, network: 'dmz', link: 'br1' }), { network: 'dmz', ip: nic.ip });
  assert.deepEqual(nicChanges(nic, { ...nic, network: '', ip: '', link: 'br1' }), {
    network: 'none',
    link: 'br1',
  });
});

test('every opcode has a title', () => {
  assert.deepEqual(
    Object.keys(op_titles)
      .map((id) => `OP_${id}`)
      .sort(),
    [...opcodes.keys()].sort(),
  );
});

test('a job is titled by its main step and the name of its instance', () => {
  const names = new Map([['u1', 'web1']]);
  assert.equal(
    jobTitle(['INSTANCE_SHUTDOWN(u1)', 'INSTANCE_REINSTALL(u1)'], { names }),
    'Reinstall instance: web1 (and 1 more)',
  );
  assert.equal(jobTitle(['NODE_EVACUATE(n1)'], { is_drain: true }), 'Drain node: n1');
  assert.equal(jobTitle(['INSTANCE_CREATE(a)'], { is_dry_run: true }), 'Create instance (dry run): a');
});

test('a problem of several disks is stated once', () => {
  assert.deepEqual(whyParagraphs(['disk/0 is out of sync', 'disk/1 is out of sync', 'it waits']), [
    'Each of the disks 0 and 1 is out of sync',
    'It waits',
  ]);
});

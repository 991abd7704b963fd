/**
 * Tests the pure functions behind the web interface's forms: assigning errors to fields, what an edit sends,
 * and titles.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import * as z from 'zod';
import { because, type ErrorInfo, infoOf, issueInfo, withInfo } from '../../src/errors/error-info.ts';
import { releasedInfo } from '../../src/errors/released-messages.ts';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import { OpError, type OpInput } from '../../src/ops/types.ts';
import { failureText } from '../../src/text/terms.ts';
import { fieldError, name_taken, overPolicy, type Refusal } from '../../ui/actions/refusal.ts';
import { refusalOf } from '../../ui/actions/refusal-text.ts';
import { cloudInitAction, passwordProblem, userDataOf } from '../../ui/instances/settings/cloud-init.ts';
import { blank_nic, nicChanges } from '../../ui/instances/settings/nic-settings.ts';
import { whyParagraphs } from '../../ui/instances/why-text.ts';
import { jobTitle } from '../../ui/jobs/job-text.ts';
import { op_titles } from '../../ui/jobs/op-titles.ts';

/** The error as the page gets it. Without `info`, a released leader has sent it. */
const refusal = (message: string, info: ErrorInfo = releasedInfo(message)): Refusal =>
  refusalOf(withInfo(new Error(failureText(message)), info));

function refusalOfOp(op: OpInput): Refusal {
  try {
    opcodes.get(op.OP_ID)!.parse(op);
  } catch (error) {
    return refusalOf(withInfo(new Error('reworded'), infoOf(error)));
  }
  assert.fail('the opcode is valid');
}

test('an error goes to the field of its parameter, and to no other', () => {
  const of_opcode = refusal('OP_IMAGE_ADD: invalid image_name "a: b": expected letters');
  assert.equal(fieldError(of_opcode, 'image_name'), 'Enter letters.');
  assert.equal(fieldError(of_opcode, 'name'), null);
  const { error } = z.object({ name: z.string('the name is missing') }).safeParse({});
  const message = `user.add: ${z.prettifyError(error!).replaceAll('\n', ' ')}`;
  for (const info of [issueInfo(error!.issues[0]!), releasedInfo(message)])
    assert.equal(fieldError(refusal(message, info), 'name'), 'The name is missing.');
  const reserved = refusal(
    'address ::1 is reserved; use another, or --no-conflicts-check',
    because('address-unavailable'),
  );
  assert.equal(
    fieldError(reserved, { reason: 'address-unavailable' }),
    'Address ::1 is reserved; use another.',
  );
  assert.equal(fieldError(reserved, name_taken), null);
});

test('the reason finds the field, whatever the message says', () => {
  const network = { OP_ID: 'OP_NETWORK_ADD', network_name: 'lan', network: '192.0.2.0/24' };
  const wrong = {
    network_name: 'a b',
    network: '192.0.2.0/99',
    gateway: '10.0.0.1',
    add_reserved_ips: ['10.0.0.1'],
  };
  for (const [parameter, value] of Object.entries(wrong)) {
    const refused = refusalOfOp({ ...network, [parameter]: value });
    assert.deepEqual(
      Object.keys(wrong).filter((param) => fieldError(refused, param)),
      [parameter],
    );
  }
  assert.equal(fieldError(refusal('image a already exists', because('other')), name_taken), null);
  const taken = refusalOf(new OpError('OpPrereqError', 'it is taken', 'already_exists'));
  assert.equal(fieldError(taken, name_taken), 'It is taken.');
  const too_large = refusal('too large', because('policy-violated', { limits: ['memory-size'] }));
  assert.equal(fieldError(too_large, overPolicy('memory-size')), 'Too large.');
  assert.equal(fieldError(too_large, overPolicy('cpu-count')), null);
});

test('the common errors of a released leader still go to their fields', () => {
  assert.equal(
    fieldError(refusal('OP_IMAGE_ADD: source is required: expected a URL'), 'source'),
    'Enter a URL.',
  );
  assert.ok(
    fieldError(refusal('OP_PROJECT_ADD: invalid project name "a b": it has a space'), 'project_name'),
  );
  assert.ok(fieldError(refusal('security group web already exists'), name_taken));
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

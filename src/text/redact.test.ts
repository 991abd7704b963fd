import assert from 'node:assert/strict';
import { test } from 'node:test';
import { redactSecrets, redactUrls } from './redact.ts';

test('a URL loses its query and credentials, and the sentence around it stays readable', () => {
  for (const [text, expected] of [
    ['cannot read https://h/a.raw?sig=x&b=y: 403', 'cannot read https://h/a.raw?<redacted>: 403'],
    [
      '"http://me:p@ss@[::1]:80/a?x", and ftp://h/b?y',
      '"http://<redacted>@[::1]:80/a?<redacted>", and ftp://h/b?<redacted>',
    ],
    ['https://h?user=a@b&sig=x', 'https://h?<redacted>'],
    ['ds=nocloud;s=http://h/?k=x quiet', 'ds=nocloud;s=http://h/?<redacted> quiet'],
    ['Is https://h/a@b there? Ask a@b.', 'Is https://h/a@b there? Ask a@b.'],
  ]) {
    assert.equal(redactUrls(text), expected);
    assert.equal(redactSecrets(expected), expected);
  }
});

test('secrets are hidden at any depth, and the original is not changed', () => {
  for (const value of [
    { osparams: { debian: { 'cloud-init-user-data': 'MARKER', 'cloud-init-user-data-2': 'MARKER' } } },
    [[['os/cloud-init-user-data', 'MARKER']]],
    { root_pw: 'MARKER', ADMIN_PASSWORD: 'MARKER', password_hash: 'MARKER', api_key: 'MARKER' },
    'osparams is {"cloud-init-user-data":"a b\nMARKER...',
    { kernel_args: 'ro rd.iscsi.password=MARKER', step: 'sealed1:MARKER' },
  ]) {
    assert.doesNotMatch(JSON.stringify(redactSecrets(value)), /MARKER/);
    assert.match(JSON.stringify(value), /MARKER/);
  }
});

test('a value without secrets is returned as it is', () => {
  const value = {
    vnc_password_file: '/etc/vnc',
    'cloud-init-ssh-keys': 'ssh-rsa AA== a@b',
    tags: ['secret', 'web'],
  };
  assert.equal(redactSecrets(value), value);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { destinationOf, parseSettings } from './target-settings.ts';

const webhook = { kind: 'webhook', url: 'https://me:secret@chat.example.org/secret?key=secret', headers: {} };
const login = { user: 'me', password: 'secret' };
const mail = { kind: 'mail', host: '::1', port: 587, tls: 'starttls', from: 'a@x', to: ['b@x'], login };

test('a destination shows no secret', () => {
  assert.equal(destinationOf(parseSettings(webhook)), 'https://chat.example.org');
  assert.equal(destinationOf(parseSettings(mail)), 'b@x via [::1]:587');
});

test('wrong settings are refused without being repeated', () => {
  for (const [given, expected] of [
    [{ ...webhook, url: 'ftp://x/secret' }, /"url": expected one URL/],
    [{ ...webhook, url: 'https://x/secret\nhttps://y' }, /"url": expected one URL/],
    [{ ...webhook, headers: { a: 'secret\r\nb: c' } }, /"headers"/],
    [{ ...webhook, ca: 'secret' }, /"ca": expected a CA certificate/],
    [{ ...mail, port: 99_999 }, /"port": expected 1 to 65535/],
    [{ ...mail, to: ['b@x\r\nBcc: c@x'] }, /"to": expected a mail address/],
    [{ ...mail, tls: 'none' }, /a login needs TLS/],
  ] as const)
    assert.throws(
      () => parseSettings(given),
      ({ message }: Error) => expected.test(message) && !message.includes('secret'),
      JSON.stringify(given),
    );
});

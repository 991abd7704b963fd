import assert from 'node:assert/strict';
import { test } from 'node:test';
import { webhook_formats } from '../../../drivers/notify/webhook-formats.ts';
import { manualUrl } from '../../base/api/manual-url.ts';
import { alertMessage } from './message.ts';
import { anAlert } from './testing/alerts.ts';

const sender = { cluster: 'prod', node: 'n3', time: 0 };
const alerts = [anAlert('n1'), anAlert('n2'), anAlert('n4', { kind: 'clock-wrong' })];

test('every format links to the runbook on the node that sends it', () => {
  const message = alertMessage(
    sender,
    alerts,
    manualUrl({ host: '::', port: 5080, ssl: true }, '2001:db8::3'),
  );
  const link = 'https://[2001:db8::3]:5080/ui/manual/runbooks/host-died.html';
  const body = (format: keyof typeof webhook_formats): string =>
    webhook_formats[format](new URL('https://example.org'), message).body;
  for (const text of [message.body, body('ntfy')])
    assert.deepEqual(text.match(/Runbook: .*/g), [`Runbook: ${link}`]);
  const listed: { runbook: unknown }[] = JSON.parse(body('json')).alerts;
  assert.deepEqual(
    listed.map(({ runbook }) => runbook),
    [link, link, null],
  );
  const labeled: { annotations: { runbook_url?: string } }[] = JSON.parse(body('alertmanager'));
  assert.deepEqual(
    labeled.map(({ annotations }) => annotations.runbook_url),
    [link, link, undefined],
  );
  assert.deepEqual(JSON.parse(body('teams')).attachments[0].content.actions, [
    { type: 'Action.OpenUrl', title: 'Runbook: host-died', url: link },
  ]);
});

test('the link follows the options of the remote API, and is a file without that', () => {
  assert.equal(
    manualUrl({ host: '127.0.0.1', port: 81, ssl: false }, '192.0.2.3'),
    'http://127.0.0.1:81/ui/manual/',
  );
  const { body } = alertMessage(sender, alerts, manualUrl(null, '192.0.2.3'));
  assert.match(body, /^ {2}Runbook: \/usr\/share\/doc\/skein\/runbooks\/host-died\.md$/m);
});

import assert from 'node:assert/strict';
import test from 'node:test';
import { openScreenWarning } from './open-console.ts';

test('a graphical console is warned of if the network reaches it without authentication', () => {
  const open = { vnc_bind_address: '0.0.0.0' };
  assert.match(String(openScreenWarning(open)), /^VNC on 0.0.0.0 has no authentication/);
  assert.match(String(openScreenWarning({ ...open, vnc_tls: true })), /vnc_password_file/);
  assert.match(String(openScreenWarning({ spice_bind: 'eth0' })), /^SPICE on eth0/);
  assert.equal(openScreenWarning(open, { acpi: false }), null);
  for (const safe of [
    ...['', '127.0.0.1', '::1', 'lo', '/run/vnc'].map((vnc_bind_address) => ({ vnc_bind_address })),
    { ...open, vnc_password_file: '/etc/vnc' },
    { ...open, vnc_x509_verify: true },
  ])
    assert.equal(openScreenWarning(safe), null, JSON.stringify(safe));
});

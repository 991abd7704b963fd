/** The parameter checks of skein-debian. test/hosts/debian-guest.test.ts installs and boots a guest. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';

const cwd = fileURLToPath(new URL('./definitions/skein-debian/', import.meta.url));
const verify = (env: Readonly<Record<string, string>>) =>
  runCommand([`${cwd}verify`], { cwd, env: { PATH: default_path, ...env }, timeout_ms: 30_000 });

test('parameters cannot add lines to the configuration files of the guest', async () => {
  await verify({ OSP_SSH_KEY: 'ssh-ed25519 AAAA me@home', OSP_GATEWAY: 'fe80::1', OSP_PREFIX_LENGTH: '64' });
  await assert.rejects(verify({ OSP_SSH_KEY: 'ssh-rsa A\nssh-rsa B' }), /ssh_key has several lines/);
  await assert.rejects(verify({ OSP_SSH_KEY: '/root/.ssh/id_rsa.pub' }), /ssh_key is not a public key/);
  await assert.rejects(verify({ OSP_GATEWAY: '192.0.2.1\nDNS=x' }), /expected an IP address/);
  await assert.rejects(verify({ OSP_PREFIX_LENGTH: '129' }), /from 0 to 128/);
});

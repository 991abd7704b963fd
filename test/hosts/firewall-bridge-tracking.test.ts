/** Runs the tests of filters on a kernel that has nf_conntrack_bridge, as Debian's kernels do. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { shellWord } from '../../src/text/escape.ts';
import { ok, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skip = await whyNoUmlHosts();

test('filters with bridge connection tracking', { skip, timeout: 400_000 }, async (t) => {
  const [host] = await withUmlHosts(t, 1);
  const env = `SKEIN_TEST_NAMESPACE=1 SKEIN_FIREWALL_ROUNDS=6 SKEIN_TEST_SEED=${Number(process.env.SKEIN_TEST_SEED ?? 1)}`;
  const file = shellWord(`${import.meta.dirname}/firewall.test.ts`);
  const output = await ok(host.sh(`${env} unshare --net --mount node ${file}`));
  assert.match(output, /tracked in family bridge/);
  t.diagnostic(output);
});

test('counts and logs with bridge connection tracking', { skip, timeout: 400_000 }, async (t) => {
  const [host] = await withUmlHosts(t, 1);
  const file = shellWord(`${import.meta.dirname}/firewall-reports.test.ts`);
  t.diagnostic(await ok(host.sh(`SKEIN_TEST_NAMESPACE=1 unshare --net --mount node ${file}`)));
});

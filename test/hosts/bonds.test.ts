/** Runs the check of bridges on real bonds and VLANs, which the kernel of a test machine may lack. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { needsPrograms } from '../../src/drivers/testing/needs.ts';
import { shellWord } from '../../src/text/escape.ts';
import { ok, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skip = (await whyNoUmlHosts()) || (await needsPrograms('ovs-vswitchd'));

test('the check of bridges is right on bonds, VLANs and Open vSwitch', {
  skip,
  timeout: 400_000,
}, async (t) => {
  const [host] = await withUmlHosts(t, 1);
  const file = shellWord(`${import.meta.dirname}/support/bond-checks.ts`);
  await ok(host.sh('modprobe -a bonding 8021q veth openvswitch'));
  const output = await ok(host.sh(`unshare --net --mount node ${file}`));
  assert.match(output, /pass [1-9]/);
  t.diagnostic(output);
});

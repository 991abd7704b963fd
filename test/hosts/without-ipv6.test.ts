/** Tests a host that was booted with ipv6.disable=1. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { shellWord } from '../../src/text/escape.ts';
import { waitUntil } from '../cluster/support.ts';
import { ok, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skip = await whyNoUmlHosts();

test('a host without IPv6 listens on its default addresses, and serves guests', {
  skip,
  timeout: 400_000,
}, async (t) => {
  const [host] = await withUmlHosts(t, 1, undefined, { kernel: ['ipv6.disable=1'], agent: [] });
  await ok(host.sh('test ! -e /proc/sys/net/ipv6'));
  // Remove ethtool, so that this kernel completes checksums by itself. That affects only the host's own copy
  // of the file system.
  await ok(host.sh('rm -f /usr/sbin/ethtool'));
  // User-Mode Linux has no inet tables. So the DNS link goes without its rules, and private networks are left
  // out.
  const nft = '#!/bin/sh\ngrep -qs "^table inet dns" "$2" || exec /usr/sbin/nft.real "$@"';
  await ok(host.sh(`cd /usr/sbin; cp nft nft.real; echo ${shellWord(nft)} >nft`));
  const file = shellWord(`${import.meta.dirname}/guest-ipv4.test.ts`);
  const output = await ok(
    host.sh(`SKEIN_TEST_NAMESPACE=1 unshare --net --mount node --test-skip-pattern=overlay ${file}`),
  );
  assert.match(output, /pass 3/);
  t.diagnostic(output);

  await ok(host.skein('cluster', 'init', '--primary-ip', host.address, 'four'));
  for (const port of [1820, 5080])
    await waitUntil(
      async () => (await ok(host.sh('ss -ltn'))).includes(`:${port} `),
      `port ${port}`,
      30_000,
      500,
    );
});

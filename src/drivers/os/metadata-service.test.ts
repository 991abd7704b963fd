/**
 * Adds a fake guest: a network namespace behind a veth device that is configured like a tap for instance
 * communication.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { said } from '../network/testing/guest.ts';
import { communication_address as host } from '../network/types.ts';
import { inNamespaces } from '../testing/in-namespace.ts';
import { waitFor } from '../testing/wait-for.ts';
import { createMetadataService } from './metadata-service.ts';

async function addGuest(name: string, ip: string): Promise<void> {
  for (const command of [
    `netns add ${name}`,
    `link add ${name} up type veth peer name eth0 netns ${name}`,
    `address add ${host}/32 dev ${name}`,
    `route add ${ip} dev ${name}`,
    `-n ${name} link set eth0 up`,
    `-n ${name} address add ${ip}/16 dev eth0`,
  ])
    await said(`ip ${command}`);
}

const fetchIn = (guest: string) =>
  said(`ip netns exec ${guest} timeout 1 busybox wget -qO- http://${host}/ganeti/latest/os/package`);

const metadataOf = (tap: string, ip: string) => ({
  tap,
  ip,
  answers: new Map([['os/package', Buffer.from(`of-${tap}`)]]),
});

await inNamespaces(import.meta.url, ['busybox', 'timeout'], () => {
  test('a guest gets what is its own, while it is being installed, whichever address it takes', async (t) => {
    await said('mount -t tmpfs none /run');
    const serve = createMetadataService();
    // The service is started before the host has the metadata address.
    const ann = serve(metadataOf('ann', '169.254.0.1'));
    t.after(ann.close);
    await addGuest('ann', '169.254.0.1');
    await addGuest('eve', '169.254.0.2');
    await waitFor('its answer', 20_000, async () => (await fetchIn('ann').catch(() => '')) === 'of-ann');
    assert.deepEqual([...ann.sent()], ['os/package']);
    await assert.rejects(fetchIn('eve'));
    const eve = serve(metadataOf('eve', '169.254.0.2'));
    t.after(eve.close);
    await waitFor('its own', 20_000, async () => (await fetchIn('eve').catch(() => '')) === 'of-eve');

    await said('ip -n eve address flush dev eth0');
    await said('ip -n eve address add 169.254.0.1/16 dev eth0');
    await assert.rejects(fetchIn('eve'));
    // The request is refused even if the host routes the stolen address to the impostor.
    await said('ip route replace 169.254.0.1 dev eve');
    await waitFor('a refusal', 20_000, async () => /403/.test(await fetchIn('eve').catch(String)));

    for (const serving of [ann, eve]) serving.close();
    assert.doesNotMatch(await said('ss -ltn'), /:80/);
  });

  test('a port that is taken is told', async (t) => {
    const other = createServer().listen(80);
    t.after(() => other.close());
    await once(other, 'listening');
    const serving = createMetadataService()(metadataOf('ann', '169.254.0.1'));
    t.after(() => serving.close());
    await assert.rejects(
      waitFor('its failure', 20_000, async () => serving.sent().size > 0),
      /EADDRINUSE/,
    );
  });
});

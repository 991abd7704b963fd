/**
 * Serves ACME's HTTP-01 challenge. While an order is open, every node listens on the port, because a domain
 * name may point at any of them.
 */
import { type AcmeSettings, acme_key } from '../../../config/acme/acme-schemas.ts';
import { serveChallenges } from '../../../drivers/acme/challenge-server.ts';
import { order_timeout_ms } from '../../../drivers/acme/run-order.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { Member } from '../../base/member-types.ts';

const peer_timeout_ms = 5_000;
const advice = 'free the port, or use --http-port or --dns-script';

/**
 * Returns an error message if a port forward would send the CA's requests for the master IP to a guest.
 * Returns null if there is no such forward.
 */
export function forwardConflict({ state }: Member, { challenge }: AcmeSettings): string | null {
  if (challenge.type !== 'http-01') return null;
  const network = state
    .list('networks')
    .find(({ forwards }) =>
      forwards?.some(({ protocol, port }) => protocol === 'tcp' && port === challenge.port),
    );
  return network ? `a port forward of network ${network.name} uses port ${challenge.port}; ${advice}` : null;
}

/** Resolves when all reachable nodes listen. A node that is down must not prevent a renewal. */
export async function openChallengePorts(member: Member, settings: AcmeSettings): Promise<void> {
  const { state, mesh } = member;
  const conflict = forwardConflict(member, settings);
  if (conflict) throw new Error(conflict);
  const asked = state
    .list('nodes')
    .filter((node) => !node.offline && !isLost(node))
    .map((node) =>
      mesh.call(node.member, 'acme.listen', { index: state.index }, { timeout_ms: peer_timeout_ms }).then(
        (problem) => problem && `on node ${node.name}, ${problem}`,
        () => null,
      ),
    );
  const problem = (await Promise.all(asked)).find((text) => text !== null);
  if (problem) throw new Error(`${problem}; ${advice}`);
}

/**
 * Handles the leader's requests to open this node's challenge port. Returns a function that closes the port.
 */
export function answerChallenges({ env, state, mesh, replica, onApplied }: Member): () => void {
  let close: () => void = () => undefined;
  mesh.handle('acme.listen', async (_from, { index }) => {
    await replica.waitApplied(index, peer_timeout_ms);
    const acme = state.get('acme', acme_key);
    if (!acme?.ordering || acme.settings.challenge.type !== 'http-01') return null;
    close();
    const abort = new AbortController();
    const unwatch = onApplied(() => {
      if (state.get('acme', acme_key)?.revision !== acme.revision) close();
    });
    // Close the port after a timeout too, because a node that is cut off never learns that the order has
    // ended.
    const cancel = env.after(order_timeout_ms, () => close());
    close = () => {
      unwatch();
      cancel();
      abort.abort();
    };
    const { port } = acme.settings.challenge;
    return serveChallenges(port, acme.account.thumbprint, abort.signal).then(
      () => null,
      ({ code, message }: NodeJS.ErrnoException) =>
        code === 'EADDRINUSE'
          ? `another program uses port ${port}`
          : `port ${port} cannot be opened (${message})`,
    );
  });
  return () => close();
}

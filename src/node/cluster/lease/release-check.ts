/**
 * Verifies a release. That is a signed statement from a host's supervisor process (its keeper) that it has
 * killed some guests and will never start them again under the same epoch (ownership counter), so they may
 * fail over at once. It must be signed by the node that it names.
 */
import { peerIdFromString } from '@libp2p/peer-id';
import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import type { Release } from '../../../keeper/release.ts';

const signed_schema = z.object({ text: z.string(), signature: z.string() });
const release_schema = z.object({
  node: z.string(),
  boot: z.int().min(1),
  epochs: z.array(z.object({ uuid: z.string(), epoch: z.int().min(1) })).max(2_000),
});

/** Returns null if the message is malformed, or is not signed with the key of the node that it names. */
export async function checkRelease(state: Pick<StateView, 'get'>, given: unknown): Promise<Release | null> {
  const signed = signed_schema.safeParse(given);
  if (!signed.success) return null;
  const { text, signature } = signed.data;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return null;
  }
  const release = release_schema.safeParse(value);
  if (!release.success) return null;
  const peer_id = state.get('nodes', release.data.node)?.peer_id;
  const key = peer_id === undefined ? undefined : peerIdFromString(peer_id).publicKey;
  if (key === undefined) return null;
  const is_its_own = await key.verify(Buffer.from(text), Buffer.from(signature, 'base64'));
  return is_its_own ? release.data : null;
}

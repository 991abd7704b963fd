/** Whether a release comes from the keeper of the node that it speaks of. */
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

/** null: it is not signed with the key of a node of this cluster, or is no release. */
export async function checkRelease(state: Pick<StateView, 'get'>, given: unknown): Promise<Release | null> {
  const signed = signed_schema.safeParse(given);
  if (!signed.success) return null;
  const { text, signature } = signed.data;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return null; // no JSON, so no release
  }
  const release = release_schema.safeParse(value);
  if (!release.success) return null;
  const peer_id = state.get('nodes', release.data.node)?.peer_id;
  const key = peer_id === undefined ? undefined : peerIdFromString(peer_id).publicKey;
  if (key === undefined) return null;
  const is_its_own = await key.verify(Buffer.from(text), Buffer.from(signature, 'base64'));
  return is_its_own ? release.data : null;
}

/**
 * Caches decoded Raft commands and snapshots for all simulated hosts. Every host reads the same Raft log, and
 * rereads part of it at each start. The decoded objects are frozen, so the hosts can share them.
 */
import { type Decoded, tryDecodeCommand } from '../../../src/config/store/codec.ts';
import { readSnapshot } from '../../../src/node/base/store/snapshot-stream.ts';

const max_cached = 10_000;
const known = new Map<string, Decoded>();

/** A cached {@link tryDecodeCommand}. The result depends only on the bytes. */
export function decodeOnce(bytes: Uint8Array): Decoded {
  const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
  const before = known.get(key);
  if (before !== undefined) return before;
  const decoded = tryDecodeCommand(bytes);
  if (known.size >= max_cached) known.delete(known.keys().next().value!);
  known.set(key, decoded);
  return decoded;
}

type Snapshot = Awaited<ReturnType<typeof readSnapshot>>;

let last_snapshot: { readonly bytes: Buffer; readonly snapshot: Snapshot } | null = null;

/**
 * A cached {@link readSnapshot}. Hosts that get the same snapshot share its objects, and therefore their
 * cached hashes.
 */
export async function readSnapshotOnce(chunks: AsyncIterable<Uint8Array>): Promise<Snapshot> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(Uint8Array.from(chunk));
  const bytes = Buffer.concat(parts);
  if (last_snapshot?.bytes.equals(bytes)) return last_snapshot.snapshot;
  const snapshot = await readSnapshot(
    (async function* () {
      yield* parts;
    })(),
  );
  last_snapshot = { bytes, snapshot };
  return snapshot;
}

/**
 * Reads and writes the checksum file that accompanies a qcow2 file. It has a header, followed by a checksum
 * for each cluster that the qcow2 file defines.
 */

import { createHash } from 'node:crypto';
import { because, withInfo } from '../../../errors/error-info.ts';
import {
  type BlockChecksum,
  readRecords,
  record_bytes,
  writeRecord,
  zero_sum,
} from '../../nbd/block-checksums.ts';
import type { Endpoint, HashedFile } from '../types.ts';
import { type ClusterMap, cluster_states } from './cluster-map.ts';
import { openSink, openSource } from './endpoints.ts';
import type { Sink } from './types.ts';

export type Written = Omit<HashedFile, 'name'>;

export interface ChecksumSource {
  readonly from: Endpoint;
  readonly file: HashedFile;
}

const header = Buffer.from('skein-checksums-1 sha256 65536\n');
/**
 * Checksums are produced slowly, so they are buffered and sent in large parts. S3 drops an upload that stays
 * idle.
 */
const buffer_bytes = 8 << 20;
const records_per_read = 128;
const nowhere: Sink = { write: async () => undefined, end: async () => null };

/** Writes a checksum file. Calls must not overlap. */
export class ChecksumWriter {
  readonly #map: ClusterMap;
  readonly #size_bytes: number;
  readonly #open: () => Promise<Sink>;
  readonly #hash = createHash('sha256');
  readonly #buffer = Buffer.allocUnsafeSlow(buffer_bytes);
  #used = header.copy(this.#buffer);
  #sink: Sink | undefined;

  /** @param to Where to write the file, or null to compute only its size and its checksum. */
  constructor(to: Endpoint | null, map: ClusterMap, alive: () => void) {
    this.#map = map;
    this.#size_bytes = header.length + (map.clusters - map.count(cluster_states.absent)) * record_bytes;
    this.#open = async () => (to === null ? nowhere : openSink(to, this.#size_bytes, alive));
  }

  async #flush(): Promise<Sink> {
    const bytes = this.#buffer.subarray(0, this.#used);
    this.#hash.update(bytes);
    this.#sink ??= await this.#open();
    await this.#sink.write(bytes);
    this.#used = 0;
    return this.#sink;
  }

  async add(checksums: readonly BlockChecksum[]): Promise<void> {
    for (const checksum of checksums) {
      if (this.#used + record_bytes > buffer_bytes) await this.#flush();
      writeRecord(checksum, this.#buffer, this.#used);
      this.#used += record_bytes;
    }
  }

  /**
   * Adds the checksums of the map's zero clusters and finishes the file. The caller must already have added
   * those of all clusters with data.
   */
  async end(): Promise<Written> {
    for (let cluster = 0; cluster < this.#map.clusters; cluster++)
      if (this.#map.get(cluster) === cluster_states.zero) await this.add([{ cluster, sum: zero_sum }]);
    await (await this.#flush()).end();
    return { size_bytes: this.#size_bytes, sha256: this.#hash.digest('hex') };
  }
}

/**
 * Yields the checksums in a file. The file is untrusted, so the results are valid only if the iteration ends
 * without an error.
 */
export async function* readChecksums({ from, file }: ChecksumSource): AsyncGenerator<BlockChecksum[]> {
  const damaged = withInfo(new Error(`the checksum file ${file.name} is damaged`), because('bad-checksums'));
  const source = await openSource(from).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'ENOENT' ? withInfo(error, because('bad-checksums')) : error;
  });
  const hash = createHash('sha256');
  let left_bytes = file.size_bytes;
  async function read(most_bytes: number): Promise<Buffer> {
    const bytes = Buffer.alloc(Math.min(most_bytes, left_bytes));
    if ((await source.read(bytes)) < bytes.length) throw damaged;
    hash.update(bytes);
    left_bytes -= bytes.length;
    return bytes;
  }
  if (!header.equals(await read(header.length)) || left_bytes % record_bytes !== 0) throw damaged;
  while (left_bytes > 0) yield readRecords(await read(records_per_read * record_bytes));
  if ((await source.read(Buffer.alloc(1))) > 0 || hash.digest('hex') !== file.sha256) throw damaged;
  await source.close();
}

export async function checkChecksums(source: ChecksumSource, alive: () => void): Promise<null> {
  for await (const _checksums of readChecksums(source)) alive();
  return null;
}

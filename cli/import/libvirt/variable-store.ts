/**
 * Reads OVMF's variable store. The XML says only what the firmware is capable of. Whether it enforces Secure
 * Boot is stored here, because the guest's owner can change that in the firmware's menu.
 */

export interface VariableStore {
  /** Whether it belongs to the 4 MiB build of OVMF, which instances use. */
  readonly is_4m: boolean;
  readonly enforces_secure_boot: boolean;
}

const volume_4m_bytes = 0x84000;
const [store_at, variables_at, header_bytes] = [0x48, 0x64, 60];
const guids = {
  authenticated_store: '782cf3aa7b949a43a1802e144ec37792',
  global: '61dfe48bca93d211aa0d00e098032b8c',
  secure_boot_switch: 'c70ba3f008af564599c4001009c93a44',
};
/** A variable that is being replaced stays valid until its successor, which follows it, is complete. */
const valid_states = [0x3f, 0x3e];

function variablesOf(store: Buffer): ReadonlyMap<string, Buffer> {
  const found = new Map<string, Buffer>();
  for (let at = variables_at; at + header_bytes <= store.length && store.readUInt16LE(at) === 0x55aa;) {
    const name_at = at + header_bytes;
    const data_at = name_at + store.readUInt32LE(at + 36);
    const end = data_at + store.readUInt32LE(at + 40);
    if (end <= store.length && valid_states.includes(store[at + 2]!)) {
      const name = store.toString('utf16le', name_at, data_at - 2);
      found.set(`${name} ${store.toString('hex', at + 44, name_at)}`, store.subarray(data_at, end));
    }
    at = Math.ceil(end / 4) * 4;
  }
  return found;
}

/** Returns null unless the bytes are a variable store. */
export function readVariableStore(bytes: Buffer): VariableStore | null {
  if (bytes.toString('latin1', 40, 44) !== '_FVH' || bytes.length < bytes.readUInt32LE(32)) return null;
  const is_authenticated = bytes.toString('hex', store_at, store_at + 16) === guids.authenticated_store;
  const variables = variablesOf(bytes);
  const is_off = variables.get(`SecureBootEnable ${guids.secure_boot_switch}`)?.[0] === 0;
  return {
    is_4m: bytes.readUInt32LE(32) === volume_4m_bytes,
    enforces_secure_boot: is_authenticated && variables.has(`PK ${guids.global}`) && !is_off,
  };
}

/**
 * Returns the store in a qcow2 image, which is the format that Fedora uses. Returns null if the image is
 * damaged, or has compressed clusters or subclusters.
 */
export function unpackStore(image: Buffer): Buffer | null {
  const [offset_mask, compressed, zeroed, subclusters] = [0xff_ffff_ffff_fe00n, 1n << 62n, 1n, 16];
  const cluster_bytes = 2 ** image.readUInt32BE(20);
  if (cluster_bytes < 512 || cluster_bytes > image.length || image[79]! & subclusters) return null;
  const store = Buffer.alloc(volume_4m_bytes);
  const size_bytes = Math.min(store.length, Number(image.readBigUInt64BE(24)));
  const entryOf = (table: bigint, index: number): bigint =>
    table === 0n ? 0n : image.readBigUInt64BE(Number(table & offset_mask) + index * 8);
  const per_table = cluster_bytes / 8;
  try {
    for (let index = 0; index * cluster_bytes < size_bytes; index += 1) {
      const entry = entryOf(
        entryOf(image.readBigUInt64BE(40), Math.floor(index / per_table)),
        index % per_table,
      );
      const at = Number(entry & offset_mask);
      if (entry & compressed) return null;
      if (at !== 0 && !(entry & zeroed)) image.copy(store, index * cluster_bytes, at, at + cluster_bytes);
    }
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
  return store.subarray(0, size_bytes);
}

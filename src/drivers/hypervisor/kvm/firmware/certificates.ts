/**
 * Finds Microsoft's Secure Boot certificates in a variable store, and plans the writes that add those of
 * 2023. This module does no I/O.
 */

import type { SecureBootCertificates } from '../../../../config/hypervisors/secure-boot-report.ts';
import { DriverError } from '../../../types.ts';
import type { Enrollment, StoreWrite } from '../../secure-boot-types.ts';
import { type SignatureList, signatureLists } from './signature-lists.ts';
import {
  afterWrites,
  global_guid,
  isVariableStore,
  readVariable,
  type VariableId,
  writesToReplace,
} from './variable-store.ts';

/** `db` lists who may sign boot loaders, and `KEK` lists who may update `db` and its revocations. */
const key_variables = [
  { name: 'KEK', vendor: global_guid },
  { name: 'db', vendor: Buffer.from('cbb219d73a3d9645a3bcdad00e67656f', 'hex') },
] as const satisfies readonly VariableId[];

interface Known {
  readonly name: string;
  /** The variable to which Skein adds the certificate. Without it, the certificate is only recognized. */
  readonly wanted_in?: (typeof key_variables)[number]['name'];
}

/** By SHA-256, because anybody can give a certificate one of these names. */
const known: Readonly<Record<string, Known>> = {
  a1117f516a32cefcba3f2d1ace10a87972fd6bbe8fe0d0b996e09e65d802a503: {
    name: 'Microsoft Corporation KEK CA 2011',
  },
  e8e95f0733a55e8bad7be0a1413ee23c51fcea64b3c8fa6a786935fddcc71961: {
    name: 'Microsoft Windows Production PCA 2011',
  },
  '48e99b991f57fc52f76149599bff0a58c47154229b9f8d603ac40d3500248507': {
    name: 'Microsoft Corporation UEFI CA 2011',
  },
  '3cd3f0309edae228767a976dd40d9f4affc4fbd5218f2e8cc3c9dd97e8ac6f9d': {
    name: 'Microsoft Corporation KEK 2K CA 2023',
    wanted_in: 'KEK',
  },
  '076f1fea90ac29155ebf77c17682f75f1fdd1be196da302dc8461e350a9ae330': {
    name: 'Windows UEFI CA 2023',
    wanted_in: 'db',
  },
  f6124e34125bee3fe6d79a574eaa7b91c0e7bd9d929c1a321178efd611dad901: {
    name: 'Microsoft UEFI CA 2023',
    wanted_in: 'db',
  },
  // It signs only the ROMs of physical PCI cards, and Debian's virt-fw-vars does not have it.
  e5be3e64c6e66a281457ecdece0d6d0787577aad2a3a0144262c10c14ba8d8f1: {
    name: 'Microsoft Option ROM UEFI CA 2023',
  },
};

/** Limits what a guest can put into an answer. Microsoft's certificates are always listed. */
const max_others = 32;

const damaged = (what: string): DriverError =>
  new DriverError(
    'invalid',
    `${what} is damaged`,
    'start the instance so that its firmware can repair it, or restore a snapshot or a backup',
  );

function fingerprintsIn(store: Buffer, id: VariableId): ReadonlySet<string> {
  if (!isVariableStore(store)) throw damaged('the store of UEFI variables');
  const lists = signatureLists(readVariable(store, id) ?? Buffer.alloc(0));
  if (lists === null) throw damaged(`the UEFI variable ${id.name}`);
  return new Set(lists.flatMap(({ fingerprints }) => fingerprints));
}

function missingIn(store: Buffer, id: VariableId): readonly string[] {
  const present = fingerprintsIn(store, id);
  return Object.keys(known).filter((sha256) => known[sha256]!.wanted_in === id.name && !present.has(sha256));
}

/** @throws DriverError if the store is damaged. */
export function certificatesIn(store: Buffer): SecureBootCertificates {
  const present = key_variables.flatMap((id) => {
    const all = [...fingerprintsIn(store, id)].map((sha256) => ({
      variable: id.name,
      name: known[sha256]?.name ?? null,
      sha256,
    }));
    const others = all.filter(({ name }) => name === null);
    return [...all.filter(({ name }) => name !== null), ...others.slice(0, max_others)];
  });
  const missing = key_variables.flatMap((id) => missingIn(store, id)).map((sha256) => known[sha256]!.name);
  return { present, missing };
}

function listWith(supply: readonly SignatureList[], sha256: string): Buffer {
  const list = supply.find(({ fingerprints }) => fingerprints.length === 1 && fingerprints[0] === sha256);
  if (list !== undefined) return list.bytes;
  throw new DriverError(
    'unsupported',
    `virt-fw-vars does not have the certificate ${known[sha256]!.name}`,
    'upgrade the package python3-virt-firmware',
  );
}

/**
 * Plans to append the missing certificates to their variables. Everything else in the store is kept.
 * @param supply Lists among which the missing certificates are.
 * @throws DriverError if the store is damaged or full, or if the supply lacks a certificate.
 */
export function planEnrollment(store: Buffer, supply: readonly SignatureList[]): Enrollment {
  const writes: StoreWrite[] = [];
  for (const id of key_variables) {
    const lists = missingIn(store, id).map((sha256) => listWith(supply, sha256));
    if (lists.length === 0) continue;
    const data = Buffer.concat([readVariable(store, id) ?? Buffer.alloc(0), ...lists]);
    writes.push(...writesToReplace(afterWrites(store, writes), id, data));
  }
  return { added: certificatesIn(store).missing, writes };
}

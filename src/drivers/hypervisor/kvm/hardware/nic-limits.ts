/**
 * Changes the rate limits of a running guest's NICs. The host's network driver enforces them, so QEMU is not
 * involved.
 */
import { isDeepStrictEqual } from 'node:util';
import { tapName } from '../../../network/tap.ts';
import type { NicRates, NicSpec } from '../../../network/types.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { type Networks, networkOf } from './guest-nics.ts';

/**
 * Applies the limits, and also writes them to the guest's record, from which a NIC is set up when it is
 * plugged in again.
 */
export async function changeNicLimits(
  networks: Networks,
  files: GuestFiles,
  wanted: ReadonlyMap<string, NicRates | undefined>,
): Promise<void> {
  const record = await needGuestRecord(files);
  const nics = record.guest.nics.map((nic): NicSpec => {
    if (!wanted.has(nic.uuid)) return nic;
    const { rates: _former, ...rest } = nic;
    const rates = wanted.get(nic.uuid);
    return { ...rest, ...(rates && { rates }) };
  });
  if (!isDeepStrictEqual(nics, record.guest.nics))
    await writeGuestRecord(files, { ...record, guest: { ...record.guest, nics } });
  for (const { uuid, mode, rates } of nics) await networkOf(networks, mode).limit?.(tapName(uuid), rates);
}

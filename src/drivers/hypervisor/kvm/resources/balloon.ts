/** Memory that a guest gives back, or gets again, while it runs. QEMU remembers what was asked for, and sends that along. */

import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import type { Talk } from '../guest-monitor.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

const bytes_per_mib = 1024 * 1024;
const follow_timeout_ms = 5_000;
const poll_ms = 100;

/** MiB that a guest has now. */
export async function memoryOf(client: QmpClient, guest: GuestSpec, timeout_ms: number): Promise<number> {
  if (!guest.balloon) return guest.memory_mib;
  const { actual } = (await client.execute('query-balloon', undefined, timeout_ms)) as { actual: number };
  // It is the guest's own word, and may be any number.
  return actual > 0 ? Math.min(guest.memory_mib, Math.ceil(actual / bytes_per_mib)) : guest.memory_mib;
}

/** As {@link import('../../types.ts').Balloon.resize}. */
export async function balloon(talk: Talk, guest: GuestSpec, memory_mib: number): Promise<number> {
  const { name, memory_mib: most_mib } = guest;
  const restart = `restart the instance: skein instance reboot --type full ${name}`;
  if (memory_mib > most_mib)
    throw new DriverError(
      'invalid',
      `cannot set the memory to ${memory_mib} MiB: ${name} was started with a maximum of ${most_mib} MiB`,
      restart,
    );
  if (!guest.balloon) {
    if (memory_mib === most_mib) return most_mib;
    throw new DriverError(
      'unsupported',
      `${name} was started without a balloon device`,
      `set minmem below maxmem, then ${restart}`,
    );
  }
  await talk((client) =>
    client.execute('balloon', { value: memory_mib * bytes_per_mib }, command_timeout_ms),
  );
  const deadline_ms = Date.now() + follow_timeout_ms;
  for (;;) {
    const now_mib = await talk((client) => memoryOf(client, guest, command_timeout_ms));
    if (now_mib === memory_mib || Date.now() > deadline_ms) return now_mib;
    await pause(poll_ms);
  }
}

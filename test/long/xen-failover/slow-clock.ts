/**
 * An agent in an emulated dom0 is too slow for limits that no setting changes, such as the 4 s after which
 * its keeper replaces it. The clocks of all hosts therefore run slower, which to them is the same as a faster
 * processor. They all have the same rate, as leases require.
 */
import { join } from 'node:path';
import { run } from '../../hosts/support/xen-image.ts';

export const slowdown = 4;

/** Builds slow-clock.c in `dir`. Returns the words to put before a command to give it the slow clocks. */
export function buildSlowClock(dir: string): readonly string[] {
  const library = join(dir, 'slow-clock.so');
  const values = [`-DFACTOR=${slowdown}`, `-DORIGIN_S=${Math.floor(Date.now() / 1000)}`];
  run(
    ['gcc', '-shared', '-fPIC', '-O', '-Wall', ...values, '-o', library, 'slow-clock.c'],
    import.meta.dirname,
  );
  return ['env', `LD_PRELOAD=${library}`];
}

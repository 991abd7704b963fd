/** Test hosts with real DRBD. */
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { whyNoUmlHosts } from './uml-hosts.ts';

export async function whyNoDrbd(): Promise<string | false> {
  if ((await findProgram('drbdsetup')) === null) return 'needs drbdsetup: apt-get install drbd-utils';
  return whyNoUmlHosts();
}

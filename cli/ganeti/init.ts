/**
 * Adapts `gnt-cluster init NAME` to Ganeti's behaviour. If the primary IP or the master IP is not given, it
 * is resolved from the host's name or the cluster's name.
 */

import { hostname } from 'node:os';
import type { Command } from 'commander';
import { fromGanetiTemplate } from '../../src/config/disk-templates.ts';
import { parseYesNo } from '../options/key-values.ts';
import { CliError } from '../runtime/exit-status.ts';

async function addressOf(name: string, option: string): Promise<string> {
  const { lookup } = await import('node:dns/promises');
  const found = await lookup(name).catch((error: Error) => {
    throw new CliError(`cannot resolve ${name}: ${error.message}`, `${option} ADDRESS`);
  });
  // Refuse loopback addresses. Debian's installer maps the host's own name to 127.0.1.1.
  if (!/^(127\.|::1$)/.test(found.address)) return found.address;
  throw new CliError(
    `${name} resolves to ${found.address}, which other hosts cannot reach`,
    `${option} ADDRESS`,
  );
}

/**
 * Translates Ganeti's names in `--enabled-disk-templates` to Skein's. There is no cluster to ask yet, so only
 * `--drbd-enabled` decides whether `drbd` means real DRBD or Skein's own `mirror` template.
 */
function translateTemplates(init: Command): void {
  const { drbdEnabled, enabledDiskTemplates } = init.opts();
  if (typeof enabledDiskTemplates !== 'string') return;
  if (drbdEnabled !== undefined && parseYesNo(drbdEnabled, '--drbd-enabled')) return;
  const own = enabledDiskTemplates.replaceAll(/\w+/g, (name) => fromGanetiTemplate(name, {}));
  init.setOptionValue('enabledDiskTemplates', own);
}

export function lookUpAddresses(init: Command | undefined): void {
  init?.hook('preAction', async () => {
    translateTemplates(init);
    if (init.getOptionValue('primaryIp') === undefined)
      init.setOptionValue('primaryIp', await addressOf(hostname(), '--primary-ip'));
    if (init.getOptionValueSource('masterIp') === 'default')
      init.setOptionValue('masterIp', await addressOf(init.args[0] ?? '', '--master-ip'));
  });
}

/** Keeps secrets out of a burn-in's results, which users attach to bug reports. This module does no I/O. */
import { isSecretName, redacted, redactSecrets } from '../../src/text/redact.ts';
import type { Settings } from './settings.ts';

type Parameters = Pick<Settings, 'disk_params' | 'nic_params' | 'hvparams'>;

/**
 * Hides what has the form of a secret, and the values of secret parameters that the user gave. A failing
 * program, such as a storage provider, may print those without their names.
 */
export function withoutSecrets(text: string, { disk_params, nic_params, hvparams }: Parameters): string {
  return [disk_params, nic_params, hvparams]
    .flatMap((params) => Object.entries(params))
    .filter(([name, value]) => isSecretName(name) && String(value) !== '')
    .reduce((rest, [, value]) => rest.replaceAll(String(value), redacted), redactSecrets(text));
}

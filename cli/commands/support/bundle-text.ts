/**
 * Formats the content of a support bundle (a diagnostic file), without any I/O. A bundle is passed to
 * outsiders, so more is redacted than the API hides from a user with read access.
 */
import {
  cloud_init_params,
  os_image_param,
  os_iso_param,
} from '../../../src/config/instances/os-parameters.ts';
import { redacted, redactSecrets } from '../../../src/text/redact.ts';

const harmless_os_params: readonly string[] = [
  os_image_param,
  os_iso_param,
  cloud_init_params.enabled,
  cloud_init_params.dns,
];

/**
 * Redacts the values of all OS parameters except the known harmless ones. Only the OS definition knows which
 * of its parameters are secret.
 */
function withoutValues(value: unknown, name: string): unknown {
  if (value === null || harmless_os_params.includes(name)) return value;
  if (typeof value !== 'object') return redacted;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withoutValues(item, key)]));
}

function withoutFreeText(name: string, value: unknown): unknown {
  if (name.includes('osparams')) return withoutValues(value, name);
  return (name === 'description' || name === 'kvm_extra') && value ? redacted : value;
}

export function dataText(value: unknown): string {
  return JSON.stringify(redactSecrets(value), withoutFreeText, 2);
}

/**
 * Removes secrets from a log line. Agents already do this when they log, but an older release may have logged
 * the line with its secrets.
 */
export function logLineText(line: string): string {
  try {
    return JSON.stringify(redactSecrets(JSON.parse(line)), withoutFreeText);
  } catch {
    // A truncated line may hold a secret without the key name by which secrets are recognized.
    return '(an incomplete line was left out)';
  }
}

/**
 * The text of a support bundle. It leaves the site, so it hides more than the API hides from a reader. Pure.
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

/** Only the OS definition knows which of its parameters are secret. */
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

/** An older release may have written the line with its secrets. */
export function logLineText(line: string): string {
  try {
    return JSON.stringify(redactSecrets(JSON.parse(line)), withoutFreeText);
  } catch {
    // Half of a line may hold a secret without the name by which it is recognized.
    return '(an incomplete line was left out)';
  }
}

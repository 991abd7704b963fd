/** The cloud-init settings of an instance, and the action that changes them. */
import {
  cloud_init_params,
  max_user_data_bytes,
  user_data_params,
} from '../../../src/config/instances/os-parameters.ts';
import { redacted } from '../../../src/text/redact.ts';
import { type Action, keyValues } from '../../actions/action.ts';
import { modify } from '../hardware-actions.ts';

/** User data may contain secrets, so a command only names a file for it. */
export const user_data_option = ['--user-data', 'user-data.yaml'] as const;

/** cloud-init takes a password only as part of the user data. A JSON string is also a YAML string. */
export function userDataOf(text: string, password: string): string {
  if (password === '') return text.trimStart();
  return `${text.trim() || '#cloud-config'}\npassword: ${JSON.stringify(password)}\nchpasswd: { expire: false }\n`;
}

export function passwordProblem(text: string, password: string): string | null {
  if (password === '' || text.trim() === '') return null;
  if (/^["']?(password|chpasswd)["']?\s*:/m.test(text))
    return 'The user data already has password or chpasswd, so set the password there.';
  const first_setting = text.split('\n').find((line) => !/^\s*(#|---|$)/.test(line));
  const can_append =
    /^\s*#cloud-config\s*(\n|$)/.test(text) && /^\w/.test(first_setting ?? 'none') && !/^\.\.\./m.test(text);
  return can_append
    ? null
    : 'A password can be added only to plain #cloud-config user data. Set it in your user data instead.';
}

export const hiddenValueProblem = (text: string): string | null =>
  text.includes(redacted) ? `Replace ${redacted} with the real value, which is hidden from you.` : null;

export const userDataProblem = (text: string): string | null =>
  new TextEncoder().encode(text).length > max_user_data_bytes
    ? `User data can have at most ${max_user_data_bytes / 1024} KiB.`
    : hiddenValueProblem(text);

export interface CloudInit {
  readonly ssh_keys: string;
  readonly dns: string;
  /** Null keeps the stored user data, and an empty text removes it. */
  readonly user_data: string | null;
}

const removed = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, 'default']));

function userDataChange(user_data: string | null): readonly [options: readonly string[], params: object] {
  if (user_data === null) return [[], {}];
  const none = removed(user_data_params);
  if (user_data === '') return [['--os-parameters-private', keyValues(none)], { osparams_private: none }];
  return [
    user_data_option,
    {
      osparams_private: {
        [cloud_init_params.user_data_base64]: null,
        [cloud_init_params.user_data]: user_data,
      },
    },
  ];
}

/** Sends only what differs from `stored`, because the API may have hidden parts of the stored values. */
export function cloudInitAction(
  name: string,
  stored: Readonly<Record<string, string>>,
  wanted: CloudInit,
): Action {
  const osparams: Record<string, string> = { [cloud_init_params.enabled]: 'yes' };
  for (const key of ['ssh_keys', 'dns'] as const)
    if (wanted[key] !== (stored[cloud_init_params[key]] ?? ''))
      osparams[cloud_init_params[key]] = wanted[key] || 'default';
  if (wanted.user_data !== null)
    Object.assign(osparams, removed(user_data_params.filter((key) => key in stored)));
  const [options, params] = userDataChange(wanted.user_data);
  return {
    title: `Change the cloud-init settings of ${name}`,
    verb: 'Save',
    text: 'cloud-init applies keys, the password and most user data only at the first boot and after a reinstallation.',
    ...modify(name, ['-O', keyValues(osparams), ...options], { osparams, ...params }),
  };
}

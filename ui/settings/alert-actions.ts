/**
 * Builds the actions for alert targets. The commands read secrets from files, so that the page never shows
 * one.
 */
import type { TargetRow } from '../../src/node/services/alerts/alert-types.ts';
import { type Action, positional } from '../actions/action.ts';

export const targets_url = '/skein/v1/alert-targets';

/** The first values of the form, for a new target or an existing one. */
export function targetForm(target?: TargetRow) {
  const mail = target?.mail;
  return {
    name: target?.name ?? '',
    type: mail ? 'mail' : (target?.format ?? 'json'),
    min_severity: target?.min_severity ?? 'warning',
    url: '',
    headers: '',
    host: mail?.host ?? '',
    port: String(mail?.port ?? ''),
    tls: mail?.tls ?? 'starttls',
    from: mail?.from ?? '',
    to: mail?.to.join(', ') ?? '',
    user: mail?.user ?? '',
    password: '',
    ca: '',
  };
}

export type TargetForm = Readonly<Record<keyof ReturnType<typeof targetForm>, string>>;

export const default_ports: Readonly<Record<string, string>> = {
  starttls: '587',
  implicit: '465',
  none: '25',
};

const portOf = ({ port, tls }: TargetForm): number => Number(port || default_ports[tls]);
const recipientsOf = ({ to }: TargetForm): readonly string[] => to.split(/[\s,;]+/).filter(Boolean);
const hasLogin = ({ user, tls }: TargetForm): boolean => user !== '' && tls !== 'none';

/** A line without a colon gets an empty name, which the API refuses. */
function headerOf(line: string): readonly [string, string] {
  const [, name = '', value = ''] = /^(.*?):(.*)$/.exec(line) ?? [];
  return [name.trim(), value.trim()];
}

/** The settings that can change without entering the secrets again. */
const messageSettings = (form: TargetForm): object =>
  form.type === 'mail' ? { from: form.from, to: recipientsOf(form) } : { format: form.type };

function allSettings(form: TargetForm): object {
  const { type, url, host, tls, user, password, ca } = form;
  const common = { ...messageSettings(form), ...(ca && { ca }) };
  if (type === 'mail')
    return {
      kind: 'mail',
      host,
      port: portOf(form),
      tls,
      ...(hasLogin(form) && { login: { user, password } }),
      ...common,
    };
  const headers = Object.fromEntries(
    form.headers
      .split('\n')
      .filter((line) => line.trim())
      .map(headerOf),
  );
  return { kind: 'webhook', url, headers, ...common };
}

function serverOptions(form: TargetForm): readonly string[] {
  const { type, headers, host, tls, from, user } = form;
  if (type !== 'mail')
    return [
      '--format',
      type,
      '--webhook-file',
      'url.txt',
      ...(headers ? ['--header-file', 'headers.txt'] : []),
    ];
  return [
    '--smtp',
    `${host.includes(':') ? `[${host}]` : host}:${portOf(form)}`,
    '--tls',
    tls,
    '--from',
    from,
    ...recipientsOf(form).flatMap((address) => ['--to', address]),
    ...(hasLogin(form) ? ['--user', user, '--password-file', 'password.txt'] : []),
  ];
}

export function addTarget(form: TargetForm): Action {
  const { name, min_severity, ca } = form;
  const options = [
    ...serverOptions(form),
    ...(ca ? ['--ca-file', 'ca.pem'] : []),
    '--min-severity',
    min_severity,
  ];
  return {
    title: 'Add an alert target',
    verb: 'Add',
    jobs: [],
    commands: [['alert', 'target', 'add', ...options, ...positional(name)]],
    requests: [
      { method: 'POST', url: targets_url, body: { name, min_severity, settings: allSettings(form) } },
    ],
  };
}

export function changeTarget(form: TargetForm, new_server: boolean): Action {
  const { name, min_severity } = form;
  const body = { min_severity, ...(new_server ? { settings: allSettings(form) } : messageSettings(form)) };
  return {
    title: `Edit ${name}`,
    verb: 'Save',
    jobs: [],
    commands: [],
    requests: [{ method: 'PUT', url: `${targets_url}/${name}`, body }],
  };
}

export function removeTarget(name: string): Action {
  return {
    title: `Remove ${name}`,
    verb: 'Remove',
    jobs: [],
    loses: ['The address and the credentials of the target', 'The alerts that it has not received yet'],
    commands: [['alert', 'target', 'remove', name]],
    requests: [{ method: 'DELETE', url: `${targets_url}/${name}` }],
  };
}

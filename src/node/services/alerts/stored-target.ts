/**
 * Converts between the settings of an alert target (a webhook or mail addresses) and their encrypted form in
 * the state.
 */
import type { AlertTarget } from '../../../config/alerts/alert-schemas.ts';
import { most_secret_bytes } from '../../../config/limits.ts';
import type { NotifySettings } from '../../../drivers/notify/types.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { Member } from '../../base/member-types.ts';
import type { TargetRow } from './alert-types.ts';
import { destinationOf, formatOf } from './target-settings.ts';

/**
 * Returns the alert target with this name.
 * @throws ApiFailure `not-found` if there is none.
 */
export function needTarget({ state }: Member, name: string): AlertTarget {
  const target = state.get('alert_targets', name);
  if (target) return target;
  throw new ApiFailure(
    'not-found',
    `there is no alert target ${JSON.stringify(name)}`,
    'skein alert target list',
  );
}

/** @throws ApiFailure `invalid` if the settings are too large */
export async function sealTarget(
  member: Member,
  fields: Pick<AlertTarget, 'name' | 'min_severity'>,
  settings: NotifySettings,
): Promise<Omit<AlertTarget, 'delivered' | 'sent_at'>> {
  const json = JSON.stringify(settings);
  if (Buffer.byteLength(json) > most_secret_bytes)
    throw new ApiFailure(
      'invalid',
      `the settings and the CA certificate together exceed ${most_secret_bytes} bytes`,
    );
  return {
    ...fields,
    ...formatOf(settings),
    uuid: member.env.uuid(),
    kind: settings.kind,
    destination: destinationOf(settings),
    settings: await member.seal(json),
  };
}

export function settingsOf(member: Member, target: AlertTarget): NotifySettings {
  return JSON.parse(member.unseal(target.settings)) as NotifySettings;
}

export function mailOf(member: Member, name: string): TargetRow['mail'] {
  const target = member.state.get('alert_targets', name);
  const settings = target && settingsOf(member, target);
  if (settings?.kind !== 'mail') return null;
  const { host, port, tls, from, to, login } = settings;
  return { host, port, tls, from, to, user: login?.user ?? null };
}

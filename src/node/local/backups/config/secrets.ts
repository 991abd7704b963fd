/**
 * Converts every secret in a configuration document. This is the only place that lists where the secrets are.
 * A backup unseals (decrypts) them, and a restore seals them again.
 */

import type { ConfigDocument } from './document.ts';

async function inTurn<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (const item of items) results.push(await work(item));
  return results;
}

async function mapValues<T, R>(
  record: Readonly<Record<string, T>>,
  work: (value: T) => Promise<R>,
): Promise<Record<string, R>> {
  return Object.fromEntries(
    await inTurn(Object.entries(record), async ([key, value]) => [key, await work(value)] as const),
  );
}

export async function convertSecrets(
  saved: ConfigDocument,
  convert: (secret: string) => Promise<string>,
): Promise<ConfigDocument> {
  const params = (given: Readonly<Record<string, unknown>>) =>
    mapValues(given, (value) => convert(String(value)));
  const { osparams_private_cluster = {} } = saved.cluster;
  return {
    ...saved,
    cluster: {
      ...saved.cluster,
      osparams_private_cluster: await mapValues(osparams_private_cluster, params),
    },
    users: await inTurn(saved.users, async ({ totp, ...user }) => ({
      ...user,
      totp: totp && { ...totp, secret: await convert(totp.secret) },
    })),
    realms: await inTurn(saved.realms, async (realm) => ({
      ...realm,
      secret: realm.secret && (await convert(realm.secret)),
    })),
    alert_targets: await inTurn(saved.alert_targets, async (target) => ({
      ...target,
      settings: await convert(target.settings),
    })),
    backup_targets: await inTurn(saved.backup_targets, async ({ s3, encryption_key, ...target }) => ({
      ...target,
      ...(s3 && { s3: { ...s3, secret_key: await convert(s3.secret_key) } }),
      ...(encryption_key && { encryption_key: await convert(encryption_key) }),
    })),
    instances: await inTurn(saved.instances, async (instance) => ({
      ...instance,
      osparams_private: await params(instance.osparams_private),
    })),
  };
}

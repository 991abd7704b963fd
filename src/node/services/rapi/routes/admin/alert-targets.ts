/**
 * `/skein/v1/alert-targets`: where alerts are sent. No answer contains a webhook's full URL, a header or a
 * password.
 */
import * as z from 'zod';
import { newAlertTarget, severity, webhookFormat } from '../../../../../config/alerts/alert-schemas.ts';
import { target_changes, target_settings } from '../../../alerts/target-settings.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';

const base = '/skein/v1/alert-targets';

const row = newAlertTarget.pick({ name: true, kind: true, destination: true, min_severity: true }).extend({
  format: webhookFormat.nullable(),
  sent_at: z.number().nullable(),
  pending: z.int(),
  failure: z.object({ error: z.string(), attempts: z.int(), retry_in_s: z.number() }).nullable(),
  mail: z
    .object({
      host: z.string(),
      port: z.int(),
      tls: z.string(),
      from: z.string(),
      to: z.array(z.string()),
      user: z.string().nullable(),
    })
    .nullable(),
});
const new_target = z.strictObject({
  name: row.shape.name,
  min_severity: severity.default('warning'),
  settings: target_settings,
});
const test_result = z.object({ node: z.string(), error: z.string().nullable() });

export const alert_target_resources: readonly Resource[] = [
  typedRoute(
    `GET ${base}`,
    'Lists the alert targets with the state of their deliveries',
    { result: z.array(row) },
    ({ signal }, _body, cluster) => cluster.call('alert.target-list', {}, signal),
  ),
  typedRoute(`POST ${base}`, 'Adds an alert target', { body: new_target }, ({ signal }, body, cluster) =>
    cluster.call('alert.target-add', body, signal),
  ),
  typedRoute(
    `PUT ${base}/{name}`,
    'Modifies an alert target',
    { body: target_changes },
    ({ signal, path }, changes, cluster) =>
      cluster.call('alert.target-set', { name: path['name']!, changes }, signal),
  ),
  typedRoute(`DELETE ${base}/{name}`, 'Removes an alert target', {}, ({ signal, path }, _body, cluster) =>
    cluster.call('alert.target-remove', { name: path['name']! }, signal),
  ),
  typedRoute(
    `POST ${base}/{name}/test`,
    'Sends a test message from the node that answers',
    { result: test_result },
    async ({ signal, path }, _body, cluster) => {
      const { node, results } = await cluster.call('alert.test', { names: [path['name']!] }, signal);
      return { node, error: results[0]!.error };
    },
  ),
];

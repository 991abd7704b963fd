/** Receives the cluster's alerts with a webhook on the lab's client. */
import { createInterface } from 'node:readline';
import { hostArgv } from '../../../../cli/lab/host.ts';
import type { Problem } from '../../../../src/node/services/health/health-types.ts';
import type { Scene } from './scene.ts';

type Alert = Problem & { readonly status: 'firing' | 'resolved' };

/** The last message about each alert, by its ID. */
export type Alerts = ReadonlyMap<string, Alert>;

const port = 8080;
const receiver = `
http.createServer((request, response) =>
  require('node:stream/consumers').json(request).then(({ alerts }) => {
    for (const alert of alerts) console.log(JSON.stringify(alert));
    response.end();
  }, () => response.destroy()),
).listen(${port});`;

export async function receiveAlerts({
  lab,
  start,
  skein,
}: Pick<Scene, 'lab' | 'start' | 'skein'>): Promise<Alerts> {
  const alerts = new Map<string, Alert>();
  const { stdout } = start(hostArgv(lab.client!, [process.execPath, '-e', receiver]));
  createInterface(stdout).on('line', (line) => {
    const alert = JSON.parse(line) as Alert;
    alerts.set(alert.id, alert);
  });
  await skein(`alert target add hook --webhook http://${lab.client!.address}:${port}/`);
  return alerts;
}

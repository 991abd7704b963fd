/** The forms for device pools and the devices of instances do what the commands that they show do. */

import { after, test } from 'node:test';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import * as devices from '../../ui/devices/actions.ts';
import { addProject, blank_project, editProject } from '../../ui/projects/actions.ts';
import { assertEquivalent } from './equivalence.ts';

const agent = await startFakeAgent();
after(() => agent.close());

const gpus = ['n1:0000:41:00.0', 'n2:0000:41:00.0'];
const lab = { ...blank_project, name: 'lab', device_pools: { l4: 2048, nvme: null, vf: 0 } };

for (const action of [
  ...[null, true, false].map((tied) => devices.addDevicePool('l4', gpus, tied)),
  devices.editDevicePool('l4', gpus, ['n3:usb-1-2']),
  devices.editDevicePool('l4', [], gpus),
  devices.retryDevice('l4', gpus[0]!),
  devices.removeDevicePool('l4'),
  devices.addDeviceAction('ml1', { pool: 'l4' }),
  devices.addDeviceAction('ml1', { pool: '4090', address: gpus[0]! }),
  devices.removeDeviceAction('ml1', 1, null),
  addProject(lab),
  editProject(lab, { ...lab, device_pools: { l4: 1 } }),
])
  test(`skein ${action.commands[0]!.join(' ')}`, () => assertEquivalent(agent, action));

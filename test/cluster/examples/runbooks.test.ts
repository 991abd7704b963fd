/** The steps of the runbooks work under a real cluster's defaults, including its leases. */
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../../cli/lab/faults.ts';
import { machineIdFile } from '../../../cli/lab/record.ts';
import { guides } from '../../../scripts/docs/examples.ts';
import { type Lab, statusOf, waitUntil } from '../support.ts';
import { followPages, type Situations } from './follow-pages.ts';
import { addInstance, addTarget, awaitHealth, prepare, skip, standInForDebian } from './reader.ts';

async function loseHost(lab: Lab, ...commands: readonly string[]): Promise<void> {
  await prepare(
    lab,
    addInstance('web1', '-t mirror -n n2:n3'),
    addInstance('files1', '-t file -n n2'),
    ...commands,
  );
  await labPowerOff(lab, 'n2');
  await awaitHealth(lab, 'n2', 'lost');
}

const situations: Situations = {
  'host-died.md': loseHost,
  'replace-host.md': (lab) =>
    loseHost(
      lab,
      'instance stop web1',
      addInstance('files2', '-t file -n n2'),
      addTarget(lab, 'vault'),
      'backup create files1',
    ),
  async 'copied-host.md'(lab) {
    await labPowerOff(lab, 'n2');
    // The lab gives a host without this file a new identity.
    rmSync(machineIdFile(lab.node('n2')));
    await labPowerOn(lab, 'n2');
    await awaitHealth(lab, 'n2', 'lost');
  },
  async 'quorum-lost.md'(lab) {
    await prepare(lab, addInstance('web1', '-t mirror -n n2:n1'));
    for (const node of ['n2', 'n3']) await labPowerOff(lab, node);
    await waitUntil(async () => !(await statusOf(lab, 'n1'))?.leader, 'the loss of the leader');
  },
};

standInForDebian();

test('the runbooks work as they are written', { skip, concurrency: 3 }, (t) =>
  followPages(
    t,
    guides.filter((page) => page.includes('/runbooks/')),
    situations,
  ),
);

/**
 * Agents that stand still while their keeper is well. One that hangs once is replaced before the lease is
 * over, and its guest runs on. Where every agent hangs and the guest cannot be held, the keeper kills and
 * releases it when the lease is over, and the next copy begins long before T. With a long lease, so that no
 * busy machine takes one for the other.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { type ProcessId, signalProcess } from '../../cli/lab/proc.ts';
import { cliOk, findAgent, leaderOf, othersThan, rowOf, statusOf, suiteLab, waitUntil } from './support.ts';
import { addGuest, guestProcesses, runsOnce } from './support-guest.ts';

const lease_ms = 20_000;
/**
 * From the keeper's signature to the next copy that runs. Less than a second where the machine has nothing
 * else to do.
 */
const most_after_release_ms = 6_000;

describe('released', { timeout: 500_000 }, () => {
  const started = suiteLab({ lease: 'default', hypervisor: 'kvm' });

  test('an agent hangs: it is replaced, and the guest runs on; so does the next: it is given up, and begins elsewhere', async (t) => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [host = ''] = othersThan(lab, leader);
    await cliOk(lab, leader, ['cluster', 'modify', '--ha', `lease_ms=${lease_ms}`]);
    await cliOk(lab, leader, ['cluster', 'modify', '-H', 'kvm:disk_aio=native,disk_cache=none']);
    await addGuest(lab, leader, 'web', host);
    const { pid } = await runsOnce(lab, leader, 'web');
    // It takes seconds, and no guest of a lost host is to wait for it.
    for (const { name, run_dir } of lab.nodes)
      await waitUntil(
        () => existsSync(join(run_dir, 'kvm/accelerator.json')),
        `${name} to know its accelerator`,
      );

    let hung: ProcessId | null = null;
    /** Whichever agent is there now. */
    const hang = (): void => {
      const agent = findAgent(lab, host);
      if (agent === null || agent.pid === hung?.pid) return;
      signalProcess(agent, 'SIGSTOP');
      hung = agent;
    };
    hang();
    assert.ok(hung);
    const stopped_ms = Date.now();
    await waitUntil(async () => (await statusOf(lab, host))?.leader === leader, 'another agent to follow');
    t.diagnostic(`another agent followed ${Date.now() - stopped_ms} ms after the first one stood still`);
    await waitUntil(() => Date.now() - stopped_ms > lease_ms + 3_000, 'its lease to be over', 2 * lease_ms);
    assert.deepEqual(
      guestProcesses(lab, 'web').map((guest) => [guest.node, guest.pid, guest.held]),
      [[host, pid, false]],
    );

    // Its asynchronous I/O must be drained before it is held, and that needs its monitor.
    rmSync(join(lab.node(host).run_dir, 'kvm/web/qmp.sock'));
    hang();
    const again_ms = Date.now();
    await waitUntil(
      async () => {
        hang();
        const row = await rowOf(lab, leader, 'instance', 'web');
        return row.pnode !== host && row.status === 'running';
      },
      'web to be started elsewhere',
      200_000,
    );
    const now_ms = Date.now();
    const signed = /^\{"time":"([^"]+)".*guests stopped and their release signed/m.exec(
      readFileSync(logFile(lab.node(host)), 'utf8'),
    );
    const since_ms = now_ms - Date.parse(signed?.[1] ?? '');
    t.diagnostic(
      `started elsewhere ${now_ms - again_ms} ms after all agents stood still, ${since_ms} ms after its keeper had signed; T is 35.6 s`,
    );
    assert.ok(since_ms <= most_after_release_ms, `${since_ms} ms`);
    assert.match(
      await cliOk(lab, leader, ['instance', 'why', 'web']),
      /self-fenced: the keeper of .* has stopped the instance/,
    );
  });
});

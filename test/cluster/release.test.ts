/**
 * Tests agents that hang while their keeper is healthy. An agent that hangs once is replaced before the lease
 * expires, and its guest keeps running. If every agent hangs and the guest cannot be frozen, the keeper kills
 * and releases it when the lease expires. The guest then starts elsewhere long before the failover timeout.
 * The lease is long, so that the two cases stay distinct on a busy machine.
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
 * The limit for the time from the keeper's signed release until the guest runs elsewhere. An idle machine
 * needs less than a second.
 */
const most_after_release_ms = 6_000;

describe('self-fencing', { timeout: 500_000 }, () => {
  const started = suiteLab({ lease: 'default', hypervisor: 'kvm' });

  test('a guest survives one hung agent, but is self-fenced if every agent hangs', async (t) => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [host = ''] = othersThan(lab, leader);
    await cliOk(lab, leader, ['cluster', 'modify', '--ha', `lease_ms=${lease_ms}`]);
    await cliOk(lab, leader, ['cluster', 'modify', '-H', 'kvm:disk_aio=native,disk_cache=none']);
    await addGuest(lab, leader, 'web', host);
    const { pid } = await runsOnce(lab, leader, 'web');
    // Probing the accelerator takes seconds, which must not be added to the measured failover.
    for (const { name, run_dir } of lab.nodes)
      await waitUntil(
        () => existsSync(join(run_dir, 'kvm/accelerator.json')),
        `${name} to know its accelerator`,
      );

    let hung: ProcessId | null = null;
    /** Stops the host's current agent with SIGSTOP. */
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

    // The guest's asynchronous I/O must be drained through its monitor before it is frozen. Without the
    // socket, the keeper must kill it.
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

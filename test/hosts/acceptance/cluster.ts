/**
 * Operates and inspects the acceptance test's cluster through the command line, as its administrator would.
 */
import assert from 'node:assert/strict';
import type { Problem } from '../../../src/node/services/health/health-types.ts';
import { until } from '../support/systemd-container.ts';
import type { SystemdHost } from '../support/systemd-hosts.ts';
import { slow_ms } from './hosts.ts';

/** A host's role for the guest. The `third` host has neither replica. */
export type Role = 'primary' | 'secondary' | 'third';
type Noun = 'instance' | 'node' | 'job';
export type Roles = Readonly<Record<Role, SystemdHost>>;

/**
 * The polling interval. It is long, because each poll starts a program, and the hosts need the processors.
 */
const poll_ms = 2_000;

/** Returns an ID that changes whenever systemd starts a keeper, but not when the agent is replaced. */
const keeperOf = (host: SystemdHost): Promise<string> =>
  host.run(['systemctl', 'show', '--value', '--property', 'InvocationID', 'skeind']);

export class Cluster {
  readonly hosts: readonly SystemdHost[];
  readonly #old_keepers = new Map<SystemdHost, string>();

  constructor(hosts: readonly SystemdHost[]) {
    this.hosts = hosts;
  }

  /** Creates the cluster with mirrored disks, authentication and emulation, and otherwise the defaults. */
  async create(): Promise<void> {
    const [first, ...others] = this.hosts;
    const options = ['--enabled-disk-templates', 'mirror,file', '--require-authentication', 'yes'];
    await until('the first agent', () => first!.run(['test', '-S', '/run/skein/api.sock']), slow_ms);
    await this.skein('cluster', 'init', '--primary-ip', first!.address, ...options, 'prod');
    // The hosts have no KVM, which is a problem unless emulation was asked for.
    await this.skein('cluster', 'modify', '-H', 'kvm:kvm_flag=disabled');
    for (const host of others) {
      const [line] = /skein join \S+/.exec(await first!.sh('skein node add 2>&1'))!;
      await host.run(line.split(' '), slow_ms);
    }
    await this.#allVote();
  }

  /** Runs a command on the first host that is switched on. */
  async skein(...args: string[]): Promise<string> {
    const host = this.hosts.find(({ container }) => container !== null);
    assert.ok(host, 'all hosts are off');
    return await host.run(['skein', ...args], slow_ms);
  }

  /** The fields of one instance, node or job, separated by commas. */
  fields(noun: Noun, name: string, fields: string): Promise<string> {
    return this.skein(noun, 'list', '--no-headers', '--separator', ',', '-o', fields, name);
  }

  async #eventually(what: string, check: () => Promise<unknown>): Promise<void> {
    await until(what, check, slow_ms, poll_ms);
  }

  /** Waits until the list of instances, nodes or jobs shows these values. */
  async shows(noun: Noun, name: string, expected: Record<string, string>): Promise<void> {
    await this.#eventually(`${name} to have ${JSON.stringify(expected)}`, async () =>
      assert.equal(
        await this.fields(noun, name, Object.keys(expected).join()),
        Object.values(expected).join(),
      ),
    );
  }

  /**
   * Waits until the node is lost. Only the first word is matched, because more follow as the cluster repairs
   * the loss.
   */
  async hasLost({ name }: SystemdHost): Promise<void> {
    await this.#eventually(`${name} to be lost`, async () =>
      assert.match(await this.fields('node', name, 'condition'), /^lost\b/),
    );
  }

  async roles(instance: string): Promise<Roles> {
    const names = (await this.fields('instance', instance, 'pnode,snodes')).split(',');
    const [primary, secondary] = names.map((name) => this.hosts.find((host) => host.name === name));
    const third = this.hosts.find((host) => !names.includes(host.name));
    assert.ok(primary && secondary && third, `${instance} is on ${names}, expected two of the hosts`);
    return { primary, secondary, third };
  }

  async makeLeader({ name }: SystemdHost): Promise<void> {
    if ((await this.fields('node', name, 'flags')) !== 'leader') await this.skein('raft', 'transfer', name);
    await this.shows('node', name, { flags: 'leader' });
  }

  async #allVote(): Promise<void> {
    for (const { name } of this.hosts)
      await this.shows('node', name, { condition: 'member', voter: 'Y', drained: 'N' });
  }

  async #problems(): Promise<readonly Problem[]> {
    const { problems } = JSON.parse(await this.skein('alert', 'list', '--json')) as { problems: Problem[] };
    // Ignore the warnings about restarts after an outage, which only report a past event and stay for ten
    // minutes.
    return problems.filter(({ kind }) => kind !== 'instance-failover' && kind !== 'instance-restarted');
  }

  async hasOnlyProblem(id: string): Promise<void> {
    await this.#eventually(`${id} to be the only problem`, async () =>
      assert.deepEqual(
        (await this.#problems()).map((problem) => problem.id),
        [id],
      ),
    );
  }

  /** Call it before a host is upgraded. Its keeper must then be reported for as long as it runs. */
  async expectOldKeeper(host: SystemdHost): Promise<void> {
    this.#old_keepers.set(host, await keeperOf(host));
  }

  async #hasOnlyOldKeepers(): Promise<void> {
    const expected: string[] = [];
    for (const [host, keeper] of this.#old_keepers)
      if ((await keeperOf(host)) === keeper) expected.push(`keeper-outdated/${host.name}`);
    const problems = await this.#problems();
    assert.deepEqual(problems.map(({ id }) => id).sort(), expected.sort(), JSON.stringify(problems));
  }

  /** Waits until nothing is wrong, and the instance would survive the loss of its host. */
  async protects(instance: string): Promise<void> {
    await this.#allVote();
    await this.shows('instance', instance, { status: 'running', mirror: 'in sync' });
    await this.#eventually('`cluster verify` to pass', () => this.skein('cluster', 'verify'));
    await this.#eventually('all problems to end', () => this.#hasOnlyOldKeepers());
    const { primary, secondary } = await this.roles(instance);
    await this.#eventually(`${instance} to be able to fail over`, async () =>
      assert.match(
        await this.skein('ha', 'what-if', primary.name),
        new RegExp(`${instance} would restart on ${secondary.name}`),
      ),
    );
  }

  /** Returns the status and the logs of all hosts, for diagnosing a failed run. */
  async describe(instance: string): Promise<string> {
    const report = `exec 2>&1; set +e
      skein instance list -o name,status,pnode,snodes,mirror; skein instance why ${instance}; skein alert list
      tail -n 20 /run/skein/kvm/*/console.log; journalctl --unit skeind --output cat --lines 100`;
    const reports = this.hosts.map(async (host) => `${host.name}:\n${await host.sh(report).catch(String)}`);
    return (await Promise.all(reports)).join('\n\n');
  }
}

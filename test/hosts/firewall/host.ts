/**
 * A host with the real filters, whose guests are network namespaces. One end of a veth pair stands for each
 * tap.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { accept, init, instanceAdd, stateWith } from '../../../src/config/testing/fixtures.ts';
import { createBridgedNetworkDriver } from '../../../src/drivers/network/bridged.ts';
import { GuestNetworks } from '../../../src/drivers/network/guest-networks.ts';
import { host_network, NetworkNamespace } from '../../../src/drivers/network/namespace.ts';
import { createRoutedNetworkDriver } from '../../../src/drivers/network/routed.ts';
import { tapName } from '../../../src/drivers/network/tap.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { nicSpecs } from '../../../src/node/local/guests/guest-spec.ts';
import { createPlans } from '../../../src/node/local/networks/plans.ts';

export const ports = [22, 80, 443, 8000];
export const timeout_ms = 30_000;

class Guest {
  constructor(name, number, is_routed) {
    const subnet = is_routed ? 1 : 0;
    Object.assign(this, { name, is_routed, mac: `aa:00:00:00:00:0${number}`, tap: tapName(`nic-${name}`) });
    this.addresses = [`10.0.${subnet}.${number}`, `fd00:${subnet + 1}::${number}`];
    this.namespace = new NetworkNamespace(`/run/guests/${name}`);
  }

  /** Connects the guest with a new veth pair, as after a migration. Its sockets stay open. */
  async plug() {
    const { namespace, tap, mac, addresses, is_routed } = this;
    await namespace.create();
    await namespace.sysctl({ 'net/ipv6/conf/default/accept_dad': 0 });
    await host_network.batch('ip', [
      `link add ${tap} type veth peer eth0 address ${mac} netns ${namespace.path}`,
    ]);
    await namespace.batch('ip', [
      'link set eth0 up',
      `address add ${addresses[0]}/${is_routed ? 32 : 24} dev eth0`,
      `address add ${addresses[1]}/${is_routed ? 128 : 64} dev eth0 nodad`,
      'route add default via 10.0.0.254 dev eth0 onlink',
      'route add ::/0 via fe80::1 dev eth0',
    ]);
  }

  async start(t, argv, stdio) {
    const [program, ...args] = await this.namespace.argv(...argv);
    const child = spawn(program, args, { stdio });
    t.after(() => child.kill('SIGKILL'));
    return child;
  }

  async ask(...message) {
    this.program.send(message);
    return (await once(this.program, 'message', { signal: AbortSignal.timeout(timeout_ms) }))[0];
  }

  /**
   * Waits until the link is up. Adding or removing a filter takes it down, the kernel restores it in the
   * background, and a lost datagram is not sent again.
   */
  async linkIsUp() {
    const isUp = async (where, name) => /state UP/.test(await where.run(['ip', 'link', 'show', name]));
    const bothAreUp = async () => (await isUp(host_network, this.tap)) && isUp(this.namespace, 'eth0');
    await waitFor(`the link of ${this.name}`, timeout_ms, bothAreUp);
  }

  pings(address, seconds) {
    return this.namespace.run(['ping', '-c1', `-W${seconds}`, address], { timeout_ms }).then(
      () => true,
      () => false,
    );
  }
}

export class FilterHost {
  state = stateWith(init);
  guests = [new Guest('a', 1, false), new Guest('b', 2, false), new Guest('r', 3, true)];
  #tokens = 0;

  async start(t) {
    await host_network.run(['mount', '-t', 'tmpfs', 'none', '/run']);
    await host_network.sysctl({
      'net/ipv4/ip_forward': 1,
      'net/ipv6/conf/all/forwarding': 1,
      'net/ipv6/conf/default/accept_dad': 0,
    });
    await host_network.batch('ip', [
      'link add br0 up address 02:00:00:00:00:fe type bridge mcast_snooping 0',
      ...['10.0.0.254/24', 'fd00:1::fe/64', 'fe80::1/64'].map((address) => `address add ${address} dev br0`),
    ]);
    await this.restartAgent([]);
    for (const guest of this.guests) {
      const [ip, ...more_ips] = guest.addresses;
      const nic = {
        uuid: `nic-${guest.name}`,
        name: null,
        mac: guest.mac,
        ip,
        more_ips,
        network: null,
        nicparams: {},
      };
      accept(this.state, instanceAdd(guest.name, 'diskless', { nics: [nic] }));
      this.setNic(guest, {});
      await this.connect(guest);
      const argv = [process.execPath, `${import.meta.dirname}/guest-program.ts`, ...ports];
      guest.program = await guest.start(t, argv, ['ignore', 'inherit', 'inherit', 'ipc']);
      await guest.ask('reset');
    }
  }

  async restartAgent(running = this.guests) {
    const modes = [createBridgedNetworkDriver(), createRoutedNetworkDriver()];
    this.networks = new GuestNetworks({
      run_dir: '/run/skein',
      modes,
      services: [],
      onWarning: () => undefined,
    });
    this.networks.follow(createPlans({ state: this.state, node_uuid: 'node-1', leader: () => null }));
    await this.networks.adopt(
      running.map((guest) => ({
        instance_name: guest.name,
        nic: this.spec(guest),
        tags: [],
        incoming: false,
      })),
    );
  }

  instance = ({ name }) => this.state.get('instances', `instance-${name}`);
  spec = (guest) => nicSpecs(this.state, this.instance(guest), 'node-1')[0];
  mode = (guest) => this.networks.modes.get(this.spec(guest).mode);
  disconnect = (guest) => this.mode(guest).down(guest.name, this.spec(guest));

  async connect(guest) {
    await guest.plug();
    await this.mode(guest).up(guest.name, this.spec(guest), []);
  }

  #put(table, key, value) {
    const others = [...this.state.entries()].filter((entry) => entry.table !== table || entry.key !== key);
    this.state.load(this.state.index + 1, [...others, { table, key, value }]);
  }

  setGroup(name, allow, drop = []) {
    this.#put('security_groups', name, { name, allow, drop });
  }

  setNic(guest, params) {
    const instance = this.instance(guest);
    const nicparams = { ...(guest.is_routed && { mode: 'routed', link: 'main' }), ...params };
    this.#put('instances', instance.uuid, { ...instance, nics: [{ ...instance.nics[0], nicparams }] });
  }

  async update() {
    await this.networks.updateFilters();
    assert.deepEqual(this.networks.problems.list(), []);
  }

  async seen(kind) {
    const all = await Promise.all(this.guests.map((guest) => guest.ask('seen')));
    return new Set(all.flatMap((each) => each[kind]));
  }

  /**
   * Opens connections, of which exactly the `allowed` ones must arrive and be answered. Returns their tokens.
   */
  async probe(wanted, context = '') {
    // Send the probes that must be dropped first, so that they would have arrived by the time the others are
    // answered.
    const probes = wanted
      .toSorted((one, other) => one.allowed - other.allowed)
      .map(({ from: { name }, ...rest }) => ({
        ...rest,
        name,
        token: `${name} ${Object.values(rest).join(' ')} #${this.#tokens++}`,
      }));
    for (const guest of this.guests) await guest.ask('reset');
    for (const guest of this.guests)
      await guest.ask(
        'open',
        probes.filter(({ name }) => name === guest.name),
      );
    const wrong = async (kind) => {
      const seen = await this.seen(kind);
      return probes.filter(({ token, allowed }) => seen.has(token) !== allowed);
    };
    const isAnswered = async () => !(await wrong('answered')).some(({ allowed }) => allowed);
    await waitFor('the answers', timeout_ms, isAnswered).catch(() => undefined);
    for (const kind of ['answered', 'received'])
      assert.equal((await wrong(kind)).map(({ token }) => token).join('\n') + context, context);
    return probes.map(({ token }) => token);
  }
}

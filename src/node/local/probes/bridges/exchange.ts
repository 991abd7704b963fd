/**
 * Runs one exchange of test frames among a few hosts (docs/internals/probes.md, "Bridges"). First all hosts
 * broadcast a frame on each bridge. Then each host reports whose frames it has received.
 */
import type { Node } from '../../../../config/model.ts';
import { checksBridge } from '../../../../config/networks/bridge-checks.ts';
import type { BridgeFrames, Bridges, TestedBridges } from '../../../../drivers/network/types.ts';
import type { PeerParams, PeerResult } from '../../../base/peer-calls.ts';
import type { ProbeWorld } from '../probe.ts';
import { answerOlderPeer } from './older-peers.ts';
import { linkFault, type Participant } from './verdicts.ts';

export type ExchangeWorld = Pick<ProbeWorld, 'env' | 'state' | 'node_uuid' | 'ask'> & {
  readonly mesh: Pick<ProbeWorld['mesh'], 'handle' | 'isUp' | 'networksTo' | 'testNetworks'>;
};

export interface Exchange {
  readonly bridges: TestedBridges;
  /** This host's results, by bridge name. */
  readonly own: ReadonlyMap<string, Participant>;
  readonly peers: ReadonlyMap<string, readonly Participant[]>;
  /**
   * True if this host reaches none of the peers over the primary network, although they reach each other over
   * it.
   */
  readonly lacks_primary: boolean;
}

/** What an exchange needs from this host's probe. */
export interface ExchangePorts {
  listBridges(): Promise<Bridges>;
  isUnsteady(bridge: string): boolean;
  /** Is called when a peer asks several hosts to take part, which it does if it suspects a fault. */
  onSuspicion(): void;
}

/** The timeout for a call to a peer. Sending the frames takes one second of it. */
const ask_timeout_ms = 3_000;

export class FrameExchange {
  readonly #world: ExchangeWorld;
  readonly #frames: BridgeFrames;
  readonly #ports: ExchangePorts;
  #bridges: TestedBridges = {};

  constructor(world: ExchangeWorld, frames: BridgeFrames, ports: ExchangePorts) {
    this.#world = world;
    this.#frames = frames;
    this.#ports = ports;
    world.mesh.handle('probe.send-frames', (_from, params) => {
      if (params.members.length > 1) ports.onSuspicion();
      return this.#send(params);
    });
    world.mesh.handle('probe.frames-heard', (from, params) =>
      params.keeps_source
        ? this.#heard(params)
        : answerOlderPeer(world, from, params, (question) => this.#heard(question)),
    );
  }

  /**
   * Runs an exchange on the named bridges. A peer that does not answer, for example because it runs an older
   * release, is left out.
   */
  async run(names: readonly string[], peers: readonly Node[]): Promise<Exchange> {
    const { env, ask, mesh } = this.#world;
    const began_ms = env.now_ms();
    const members = peers.map(({ member }) => member);
    const request = { bridges: names, members };
    const [own_sent, ...sent] = await Promise.all([
      this.#send(request),
      ...peers.map(({ uuid }) => ask(uuid, 'probe.send-frames', request, ask_timeout_ms).catch(() => null)),
    ]);
    const bridges = this.#bridges;
    const addresses = [own_sent, ...sent].flatMap((macs) => Object.values(macs ?? {}).map(({ mac }) => mac));
    // Add one second to the time window, because the kernel counts in whole seconds and the request takes
    // time to arrive.
    const within_ms = env.now_ms() - began_ms + 1_000;
    const question = { ...request, addresses, within_ms, keeps_source: true } as const;
    const [own_heard, ...heard] = await Promise.all([
      this.#heard(question),
      ...peers.map(({ uuid }, at) =>
        sent[at] ? ask(uuid, 'probe.frames-heard', question, ask_timeout_ms).catch(() => null) : null,
      ),
    ]);
    const peersOn = (name: string): readonly Participant[] =>
      peers.flatMap((peer, at) => participant(peer.name, name, sent[at]!, heard[at]!));
    return {
      bridges,
      own: new Map(
        names.flatMap((name) => participant('', name, own_sent, own_heard).map((one) => [name, one])),
      ),
      peers: new Map(names.map((name) => [name, peersOn(name)])),
      lacks_primary:
        members.every((member) => !mesh.networksTo(member).primary) &&
        heard.some((said) => said?.on_primary.length),
    };
  }

  #others(members: readonly number[]): readonly number[] {
    const { state, node_uuid } = this.#world;
    return members.filter((member) => member !== state.get('nodes', node_uuid)?.member);
  }

  async #send({ bridges: names, members }: PeerParams<'probe.send-frames'>): Promise<Sent> {
    const { state, node_uuid, mesh } = this.#world;
    // Test the connections actively, because an idle connection may look open long after its network has
    // failed.
    if (members.length > 1) for (const member of this.#others(members)) mesh.testNetworks(member);
    const listed = names.length === 0 ? {} : await this.#ports.listBridges();
    const bridges: TestedBridges = (await this.#frames.describe?.(names, listed)) ?? listed;
    // Exchanges overlap, and each must keep the bridges that it has named.
    this.#bridges = Object.fromEntries([
      ...Object.entries(this.#bridges).filter(([name]) => !names.includes(name)),
      ...Object.entries(bridges),
    ]);
    const usable = names.filter(
      (name) =>
        linkFault(name, bridges[name]) === null &&
        bridges[name]!.limit?.cannot !== 'send' &&
        checksBridge(state, node_uuid, name),
    );
    const describe = (name: string): Sent[string] => ({
      mac: bridges[name]!.mac ?? '',
      mtu: bridges[name]!.mtu,
      is_unsteady: this.#ports.isUnsteady(name),
      keeps_source: true,
      ...(bridges[name]!.limit && { is_deaf: true }),
    });
    const sent = usable.map((name) =>
      this.#frames.send(name).then(
        () => [[name, describe(name)] as const],
        () => [],
      ),
    );
    return Object.fromEntries((await Promise.all(sent)).flat());
  }

  async #heard({ bridges, members, addresses, within_ms }: PeerParams<'probe.frames-heard'>): Promise<Heard> {
    const heard = bridges.map(async (name) => {
      const bridge = this.#bridges[name];
      const uplinks = bridge === undefined || bridge.limit ? [] : bridge.uplinks;
      const macs =
        uplinks.length === 0 ? null : await this.#frames.heard(name, uplinks, within_ms).catch(() => null);
      return macs === null ? [] : [[name, addresses.filter((mac) => macs.includes(mac))] as const];
    });
    return {
      heard: Object.fromEntries((await Promise.all(heard)).flat()),
      on_primary: this.#others(members).filter((member) => this.#world.mesh.networksTo(member).primary),
    };
  }
}

function participant(node: string, name: string, sent: Sent | null, said: Heard | null): Participant[] {
  if (!sent?.[name]) return [];
  const { keeps_source, ...facts } = sent[name];
  const heard = facts.is_deaf ? [] : said?.heard[name];
  return heard ? [{ node, ...facts, heard, may_change_source: !keeps_source }] : [];
}

type Sent = PeerResult<'probe.send-frames'>;
type Heard = PeerResult<'probe.frames-heard'>;

/** Runs the bridge probes of several hosts in one process, and passes the calls between them. */
import type { BridgeFrames, Bridges } from '../../../../../drivers/network/types.ts';
import { cutOffOn } from '../../../../../ops/planning/cut-off.ts';
import { aNode, anInstance, aReport, sceneState } from '../../../../../ops/testing/placement-state.ts';
import { BridgeProbe } from '../bridge-probe.ts';
import type { ExchangeWorld } from '../exchange.ts';

export interface HostDrivers {
  readonly frames: BridgeFrames;
  listBridges(): Promise<Bridges>;
}

/**
 * The hosts are called n1, n2 and so on.
 * @param guests The NIC parameters of each guest, by its name. All guests run on n1.
 */
export function probeGroup(
  hosts: readonly HostDrivers[],
  guests: Readonly<Record<string, Record<string, string>>>,
) {
  const nodes = hosts.map((_, at) => aNode(`n${at + 1}`, { member: at + 1 }));
  const instances = Object.entries(guests).map(([name, nicparams]) =>
    anInstance(name, 'n1', {
      hypervisor: 'kvm',
      nics: [{ uuid: name, name: null, mac: 'aa:00:00:00:00:01', ip: null, network: null, nicparams }],
    }),
  );
  const state = sceneState({ nodes, instances });
  const handlers = new Map();
  const probes = nodes.map(({ uuid, member }, at) => {
    const { frames, listBridges } = hosts[at]!;
    const world = {
      node_uuid: uuid,
      state,
      env: { now_ms: () => performance.now(), log: () => undefined },
      ask: async (peer: string, call: string, params: unknown) =>
        handlers.get(`${peer} ${call}`)(member, params),
      mesh: {
        handle: (call: string, handler: unknown) => handlers.set(`${uuid} ${call}`, handler),
        networksTo: () => ({ primary: true }),
        testNetworks: () => undefined,
      },
    };
    return new BridgeProbe(world as unknown as ExchangeWorld, frames, listBridges);
  });
  return {
    /** Runs one host's probe twice, as a fault needs. Returns its problems, and the guests that leave. */
    async check(at: number): Promise<{ problems: readonly string[]; leaving: readonly string[] }> {
      await probes[at]!.run(true);
      const problems = await probes[at]!.run(true);
      const guest_networks = probes[at]!.guestNetworks();
      const report = {
        ...aReport(),
        probes: { problems, checked: {}, ...(guest_networks && { guest_networks }) },
      };
      return {
        problems: problems.map(({ text }) => text),
        leaving: instances.flatMap((one) => (cutOffOn(state, one, nodes[at]!, report) ? one.name : [])),
      };
    },
    /** Makes a call to one host, as the last host would. */
    call: (at: number, call: string, params: object) =>
      handlers.get(`${nodes[at]!.uuid} ${call}`)(nodes.length, params),
    handlers,
  };
}

/**
 * The type that describes an administrator's mistake for the tests, and helpers that cause common mistakes.
 */
import { switchNamespace } from '../../../../cli/lab/network.ts';
import type { Scene } from './scene.ts';

/** A shell script for the faulty host (see `Scene.sh`), or a function. */
export type Step = string | ((scene: Scene) => unknown);

/** A guest that is `cut off` restarts, but the prediction warns that it will lack its network. */
export type Fate = 'restarts' | 'cut off' | 'stays down';

export interface Mistake {
  readonly name: string;
  /** Runs before the guests are created. */
  readonly prepare?: Step;
  /** Further options of `skein instance add`. `$GUEST` stands for the number of the guest. */
  readonly guest?: string;
  /**
   * If true, the guest `bound` has its secondary replica on the faulty host. Otherwise a placement rule keeps
   * it off the healthy host.
   */
  readonly mirrored?: true;
  readonly make: Step;
  readonly repair: Step;
  /** The text that the problem and its alert must contain, in addition to the name of the faulty host. */
  readonly cause: RegExp;
  /** What happens to the guest `bound`, whose only possible target is the faulty host. */
  readonly fate: Fate;
}

type Change = Pick<Mistake, 'make' | 'repair'>;

export const dropPackets = (match: string): Change => ({
  make: `nft 'table inet admin { chain input { type filter hook input priority 0; iif != lo ${match} drop; }; }'`,
  repair: 'nft delete table inet admin',
});

/**
 * Blocks new TCP connections to these ports. Like most firewalls, it lets established connections continue.
 */
export const blockPort = (ports: string): Change => dropPackets(`tcp dport ${ports} tcp flags == syn`);

/** The host sees an empty directory, as it does where a file system is not mounted. */
export const emptyDirectory = (path: string): Change => ({
  make: `mount -t tmpfs empty "${path}"`,
  repair: `umount --lazy "${path}"`,
});

/**
 * Hides a program by mounting a non-executable file over it, because the hosts share this machine's files.
 */
export const removeProgram = (path: string): Change => ({
  make: `touch "$LAB/nothing"; mount --bind "$LAB/nothing" ${path}`,
  repair: `umount --lazy ${path}`,
});

export const add_bridge = 'ip link add br1 up type bridge; ip link set up1 up master br1';

/** The guests use the bridge br1, whose uplink up1 leads to a second switch. */
export const on_second_bridge: Pick<Mistake, 'prepare' | 'guest'> = {
  guest: '--net 0:mode=bridged,link=br1',
  async prepare({ lab, sh, onEachHost }) {
    const namespace = switchNamespace(lab.record);
    await sh(`ip -n ${namespace} link add sw1 up type bridge`);
    await onEachHost(`
      ip link add up1 type veth peer name second$N netns ${namespace}
      ip -n ${namespace} link set second$N up master sw1
      ${add_bridge}`);
  },
};

export const in_private_network: Pick<Mistake, 'prepare' | 'guest'> = {
  guest: '--net 0:network=private,ip=pool',
  prepare: ({ skein }) => skein('network add --network 10.10.0.0/24 --overlay --dhcp private'),
};

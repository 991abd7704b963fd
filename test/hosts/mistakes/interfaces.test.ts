/** Tests how the cluster detects and handles mistakes in a host's network settings. */
import { on_second_bridge } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

const add_address = 'ip address add 10.78.0.$N/24 dev br0';
const forwarding = (value: number) => `echo ${value} > /proc/sys/net/ipv4/ip_forward`;

testMistakes([
  {
    name: 'the uplink has a smaller MTU',
    ...on_second_bridge,
    make: 'ip link set up1 mtu 1400',
    repair: 'ip link set up1 mtu 1500',
    cause: /bridge "br1" has an MTU of 1400/,
    fate: 'cut off',
  },
  {
    name: 'the secondary address is removed',
    async prepare({ lab, onEachHost, skein }) {
      await onEachHost(add_address);
      for (const { name, index } of lab.nodes)
        await skein(`node modify --force --secondary-ip 10.78.0.${index} ${name}`);
    },
    make: 'ip address delete 10.78.0.2/24 dev br0',
    repair: add_address,
    cause: /lost an address: .*10\.78\.0\.2/,
    fate: 'restarts',
  },
  {
    name: 'forwarding is off for routed NICs',
    prepare: ({ onEachHost }) => onEachHost(forwarding(1)),
    guest: '--net 0:mode=routed,link=100,ip=192.0.2.$GUEST',
    make: forwarding(0),
    repair: forwarding(1),
    cause: /(IPv4 forwarding|ip_forward is) turned off/,
    fate: 'cut off',
  },
]);

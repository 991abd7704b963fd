/** Tests how the cluster detects and handles host mistakes that cut off the guests of a private network. */
import { dropPackets, in_private_network, removeProgram } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the UDP port of the tunnels is blocked',
    ...in_private_network,
    ...dropPackets('udp dport 14789'),
    cause: /receives no tunnel packets .* UDP port 14789/,
    fate: 'cut off',
  },
  {
    name: 'the MTU is too small for the tunnels',
    ...in_private_network,
    make: 'ip link set br0 mtu 1400',
    repair: 'ip link set br0 mtu 1500',
    cause: /MTU of 1400 on br0/,
    fate: 'cut off',
  },
  {
    name: 'dnsmasq is missing',
    ...in_private_network,
    ...removeProgram('/usr/sbin/dnsmasq'),
    cause: /"dnsmasq" was not found/,
    fate: 'cut off',
  },
]);

/** Tests how the cluster detects and handles a host that was hardened or cleaned up too much. */
import { emptyDirectory } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the BIOS is missing',
    ...emptyDirectory('/usr/share/seabios'),
    cause: /QEMU does not start: .*BIOS/,
    fate: 'stays down',
  },
  {
    name: 'the tun device is forbidden',
    guest: '--net 0:link=br0',
    make: 'mount --bind -o nodev /dev/net /dev/net',
    repair: 'umount --lazy /dev/net',
    cause: /\/dev\/net\/tun cannot be used/,
    fate: 'stays down',
  },
  {
    name: 'the firewall drops forwarded packets',
    prepare: ({ skein }) => skein('network add --network 10.10.0.0/24 --overlay --nat private'),
    guest: '--net 0:network=private,ip=pool',
    make: "nft 'table ip admin { chain FORWARD { type filter hook forward priority 0; policy drop; }; }'",
    repair: 'nft delete table ip admin',
    cause: /chain FORWARD of the table ip admin drops/,
    fate: 'cut off',
  },
]);

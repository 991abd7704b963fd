/** Tests how the cluster detects and handles a host that lacks a program needed to start a guest. */
import { removeProgram } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'QEMU is missing',
    ...removeProgram('/usr/bin/qemu-system-x86_64'),
    cause: /(qemu-system-x86_64|kvm)" was not found/,
    fate: 'stays down',
  },
  {
    name: 'nft is missing',
    prepare: ({ skein }) => skein('firewall add closed'),
    guest: '--net 0:firewall=closed',
    ...removeProgram('/usr/sbin/nft'),
    cause: /"nft" was not found/,
    fate: 'stays down',
  },
  {
    name: 'genisoimage is missing',
    guest: '-O cloud-init=yes',
    ...removeProgram('/usr/bin/genisoimage'),
    cause: /"genisoimage" was not found/,
    fate: 'stays down',
  },
]);

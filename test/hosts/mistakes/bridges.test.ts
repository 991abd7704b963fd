/** Tests how the cluster detects and handles a misconfigured bridge for guests on one host. */
import { add_bridge, on_second_bridge } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the bridge is missing',
    ...on_second_bridge,
    make: 'ip link delete br1',
    repair: add_bridge,
    cause: /bridge "?br1"? does not exist/,
    fate: 'stays down',
  },
  {
    name: 'the bridge is down',
    ...on_second_bridge,
    make: 'ip link set br1 down',
    repair: 'ip link set br1 up',
    cause: /bridge "br1" is down/,
    fate: 'cut off',
  },
  {
    name: 'the bridge has no uplink',
    ...on_second_bridge,
    make: 'ip link set up1 nomaster',
    repair: 'ip link set up1 master br1',
    cause: /bridge "br1" has no uplink/,
    fate: 'cut off',
  },
]);

/**
 * Mutants (deliberate bugs that a simulator must detect) in how hosts lend PCI and USB devices to guests, and
 * in the fencing of such guests (docs/internals/passthrough.md).
 */
import type { Mutant } from './mutant.ts';

const host = 'src/node/local/devices/host-devices.ts';
const fencer = 'src/node/cluster/lease/guest-fencer.ts';

const inScenario = (scenario: string) => ({ simulator: 'scenarios', scenario }) as const;

export const device_mutants: readonly Mutant[] = [
  {
    name: 'guest-with-device-is-frozen',
    danger: 'The device of a frozen guest goes on working while the guest runs on another host.',
    ...inScenario('device-fails-over-to-spare'),
    edits: [
      { file: 'src/keeper/fence-action.ts', find: ' || p.has_devices', replace: '' },
      // The keeper freezes only a guest that the agent has paused.
      { file: fencer, find: 'if (one.guest.devices !== undefined) {', replace: 'if (false) {' },
    ],
  },
  {
    name: 'keeper-spares-guest-with-device',
    danger: 'Without its agent, a guest keeps its device while it is started on another host.',
    ...inScenario('device-guest-without-agent'),
    edits: [
      {
        file: 'src/keeper/fence-action.ts',
        find: 'if (!p.protected) continue;\n    if (expired) {',
        replace: 'if (!p.protected || p.has_devices) continue;\n    if (expired) {',
      },
    ],
  },
  {
    name: 'taken-device-is-chosen',
    danger: 'Two guests get the same device.',
    ...inScenario('device-has-no-spare'),
    edits: [
      { file: host, find: 'one.problem === null && isFree(one)', replace: 'one.problem === null' },
      // Otherwise the reset would be noticed first.
      {
        file: host,
        find: 'await this.#makeReady(chosen);',
        replace: 'if (!chosen.holder) await this.#makeReady(chosen);',
      },
    ],
  },
  {
    name: 'device-in-use-is-reset',
    danger: 'The periodic check resets the device of a running guest.',
    ...inScenario('device-fails-over-to-spare'),
    edits: [{ file: host, find: 'one.problem === null && holder) {', replace: 'false) {' }],
  },
  {
    name: 'lost-device-goes-unnoticed',
    danger: 'A guest runs without its device, and neither repair nor the health check knows.',
    ...inScenario('device-is-lost'),
    edits: [
      { file: host, find: 'report[member.uuid] = one.problem;', replace: 'report[member.uuid] = null;' },
    ],
  },
];

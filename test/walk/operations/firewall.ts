/**
 * Security groups. No NIC of the walk is in one, so this checks only that the rules survive every fault.
 */
import type { Operation } from '../walk.ts';

const firewall_name = 'web';

export const firewall: Operation = {
  name: 'change-firewall',
  weight: 2,
  opcodes: ['OP_FIREWALL_ADD', 'OP_FIREWALL_SET_PARAMS', 'OP_FIREWALL_REMOVE'],
  async run(walk) {
    const before = walk.model.firewall_rule;
    const rule = walk.dice.pick(['in tcp 22', 'in icmp', null].filter((each) => each !== before));
    const op =
      rule === null
        ? { OP_ID: 'OP_FIREWALL_REMOVE', firewall_name }
        : {
            OP_ID: before === null ? 'OP_FIREWALL_ADD' : 'OP_FIREWALL_SET_PARAMS',
            firewall_name,
            allow: [rule],
          };
    const happened = (): boolean => (walk.view.firewall[0]?.allow[0] ?? null) === rule;
    if (await walk.job(op, { happened })) walk.model.firewall_rule = rule;
  },
};

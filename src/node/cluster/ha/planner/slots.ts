/** Limits how many repairs of each kind run at once, because more would only slow each other down. Pure. */
import { opcodeOf } from '../../../../ops/engine/urgent-repairs.ts';
import { isHealthy } from '../evidence.ts';
import type { HaWorld } from '../world.ts';
import type { Remedy, Subject } from './symptom.ts';
import { isResyncing } from './symptoms/lost-secondary.ts';

/** Repairs that have no target node yet are limited only in total. */
const max_starts_per_node = 4;
const max_migrations_per_node = 2;
/** This counts resyncs too, because each reads and sends a disk of the same primary node. */
const max_copies_per_node = 2;

/** Returns a function that takes a slot for a remedy, and returns false if none is free. */
export function createSlots(
  world: HaWorld,
  subjects: readonly Subject[],
): (subject: Subject, remedy: Remedy) => boolean {
  const used = new Map<string, number>();
  function take(slot: string, limit = Infinity): boolean {
    const count = used.get(slot) ?? 0;
    if (count < limit) used.set(slot, count + 1);
    return count < limit;
  }
  for (const subject of subjects) {
    const { instance, owner } = subject;
    const job = world.jobs?.pending.get(instance.uuid);
    const opcode = job && opcodeOf(job);
    if (opcode !== undefined) take(opcode);
    if (opcode === 'OP_INSTANCE_MIGRATE') take(`migrate ${owner.uuid}`);
    else if (world.starting?.has(instance.uuid)) take(`start ${owner.uuid}`);
    if (opcode === 'OP_INSTANCE_REPLACE_DISKS' || isResyncing(subject)) take(`copy ${owner.uuid}`);
  }
  const healthy = world.nodes.filter((node) => isHealthy(world, node)).map(({ uuid }) => `start ${uuid}`);
  const freeStarts = (): number =>
    healthy.reduce((sum, slot) => sum + Math.max(0, max_starts_per_node - (used.get(slot) ?? 0)), 0);

  return ({ owner }, { step, op, target, is_serial }) => {
    if (is_serial && !take(op.OP_ID, 1)) return false;
    switch (step) {
      case 'fix-in-place':
        return true;
      case 'migrate':
        return take(`migrate ${owner.uuid}`, max_migrations_per_node);
      case 'replace-replica':
        return take(`copy ${owner.uuid}`, max_copies_per_node);
      case 'restart':
        return take(`start ${owner.uuid}`, max_starts_per_node);
      case 'restart-elsewhere':
      case 'reinstall':
        return target ? take(`start ${target.uuid}`, max_starts_per_node) : take('start', freeStarts());
    }
  };
}

/** Makes a preview of the fake world without a job, as an API method does. */
import { opcodes } from '../opcodes/registry.ts';
import { createPreview } from '../preview/preview.ts';
import type { Preview } from '../preview/preview-types.ts';
import type { FakeWorld, Hooks } from './fake-world.ts';

export function fakePreview(world: FakeWorld, hooks: Hooks = {}): Preview {
  const ports = world.ports(hooks);
  const { state, askNode, supposePlacement, now_ms, wall_s: wall, uuid, random } = ports;
  const pace = async () => undefined;
  const draw = { uuid, random };
  return createPreview({
    job: 0,
    op: 0,
    state,
    ports,
    opcodes,
    askNode,
    supposePlacement,
    now_ms,
    wall,
    draw,
    pace,
  });
}

/**
 * Plays all scenes. A scene is a short scripted test of a property that random simulation cannot check,
 * because it holds only in certain situations. Each brings a few members into such a situation, in which it
 * is known who must stay leader, who must step down, or who must get all entries. The seed determines the
 * election timers.
 */
import type { Scenes } from './scene.ts';
import { disk_scenes } from './scenes-disk.ts';
import { hold_scenes } from './scenes-holds.ts';
import { lead_scenes } from './scenes-lead.ts';
import { log_scenes } from './scenes-log.ts';
import { member_scenes } from './scenes-members.ts';
import { scale_scenes } from './scenes-scale.ts';
import { wait_scenes } from './scenes-waits.ts';

const all: Scenes = {
  ...lead_scenes,
  ...log_scenes,
  ...disk_scenes,
  ...member_scenes,
  ...scale_scenes,
  ...wait_scenes,
  ...hold_scenes,
};

/**
 * Plays every scene.
 * @throws Error that names the scene that has failed.
 */
export async function playAll(seed: number): Promise<void> {
  for (const [name, scene] of Object.entries(all)) {
    try {
      await scene(seed);
    } catch (error) {
      throw new Error(`scene ${name}: ${error instanceof Error ? error.message : String(error)}`, {
        cause: error,
      });
    }
  }
}

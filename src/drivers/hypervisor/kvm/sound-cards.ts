/** QEMU's devices by `soundhw`; the last of each makes the sound. */
export const sound_cards: Readonly<Record<string, readonly string[]>> = {
  ac97: ['AC97'],
  es1370: ['ES1370'],
  hda: ['intel-hda', 'hda-duplex'],
  sb16: ['sb16'],
  adlib: ['adlib'],
  gus: ['gus'],
  cs4231a: ['cs4231a'],
  // Part of the machine.
  pcspk: [],
};

/** The cards that a `soundhw` names, each once. */
export const soundCards = (list: string): readonly string[] =>
  list === 'all' ? Object.keys(sound_cards) : [...new Set(list.match(/[^ ,]+/g))];

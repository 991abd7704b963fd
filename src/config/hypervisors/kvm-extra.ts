/**
 * Parses the parameter `kvm_extra`, which holds extra QEMU options. Splits it into words, and finds the
 * accelerator and the bus addresses that the options use. The functions have no side effects.
 */

/** A JSON argument, or a run of quoted and unquoted pieces. */
const word_pattern = /\{\S*|(?:[^\s'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/gs;
const piece_pattern = /\\(.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/gs;

/**
 * Splits the text at spaces only, as Ganeti up to 3.0 does. Skein does the same for guests that were started
 * with the first revision of its virtual hardware.
 */
export const splitAtSpaces = (text: string): readonly string[] => text.match(/\S+/g) ?? [];

/**
 * Splits as a shell does, without expanding anything. Two forms that work when split at spaces keep their
 * meaning: QEMU's JSON arguments keep their quotes, and text with an unclosed quote is split at spaces.
 */
export function extraWords(text: string): readonly string[] {
  if (text.replace(word_pattern, '').trim() !== '') return splitAtSpaces(text);
  return (text.match(word_pattern) ?? []).map((word) =>
    word.startsWith('{')
      ? word
      : word.replace(
          piece_pattern,
          (_all, escaped?: string, single?: string, double?: string) =>
            escaped ?? single ?? double!.replace(/\\(["\\])/g, '$1'),
        ),
  );
}

export interface ExtraOption {
  /** The option's name with one leading dash. QEMU also accepts two dashes, which are reduced to one here. */
  readonly name: string;
  /** The option's argument, or undefined if it has none. */
  readonly value: string | undefined;
}

/** The words of `kvm_extra`, grouped into options. */
export function extraOptions(text: string): readonly ExtraOption[] {
  const options: ExtraOption[] = [];
  for (const word of extraWords(text)) {
    const last = options.at(-1);
    if (last === undefined || last.value !== undefined || word.startsWith('-'))
      options.push({ name: word.replace(/^--/, '-'), value: undefined });
    else options[options.length - 1] = { name: last.name, value: word };
  }
  return options;
}

export const wordsOf = ({ name, value }: ExtraOption): readonly string[] =>
  value === undefined ? [name] : [name, value];

/** One property of an option's value, in QEMU's `key=value,…` or JSON syntax. */
export function property({ value = '' }: ExtraOption, key: string): string | undefined {
  const pattern = value.startsWith('{') ? `"${key}":\\s*"?([^",}]*)` : `(?:^|,)${key}=([^,]*)`;
  return new RegExp(pattern).exec(value)?.[1];
}

const isMachine = ({ name }: ExtraOption): boolean => name === '-machine' || name === '-M';

/** The accelerators that these options allow; empty if they name none. */
export function namedAccelerators(options: readonly ExtraOption[]): readonly string[] {
  return options.flatMap((option) => {
    if (option.name === '-enable-kvm') return ['kvm'];
    if (option.name === '-accel') return [property(option, 'accel') ?? option.value?.split(',')[0] ?? ''];
    return (isMachine(option) && property(option, 'accel')?.split(':')) || [];
  });
}

/**
 * Removes the options that select an accelerator, except an `-accel` for the accelerator in use. QEMU refuses
 * `-enable-kvm` and `-machine accel=` together with `-accel`.
 */
export function withAccelerator(options: readonly ExtraOption[], accel: string): readonly ExtraOption[] {
  return options.flatMap((option) => {
    const named = namedAccelerators([option]);
    if (named.length === 0) return [option];
    if (!isMachine(option)) return option.name === '-accel' && named[0] === accel ? [option] : [];
    const rest = option.value!.split(',').filter((part) => !part.startsWith('accel='));
    return rest.length === 0 ? [] : [{ ...option, value: rest.join(',') }];
  });
}

/** The slots of the first PCI bus that devices in `kvm_extra` ask for. */
export function claimedPciSlots(options: readonly ExtraOption[]): readonly number[] {
  return options.flatMap((option) => {
    const address = option.name === '-device' ? property(option, 'addr') : undefined;
    const on_first_bus = ['pci.0', 'pcie.0'].includes(property(option, 'bus') ?? 'pci.0');
    return address !== undefined && on_first_bus ? [Number.parseInt(address, 16)] : [];
  });
}

const ide_shorthands = new Map(Object.entries({ '-hda': 0, '-hdb': 1, '-hdc': 2, '-cdrom': 2, '-hdd': 3 }));

/** The IDE positions that drives in `kvm_extra` take, counted across buses of `units` devices each. */
export function claimedIdePositions(options: readonly ExtraOption[], units: number): ReadonlySet<number> {
  const claimed = new Set<number>();
  const claim = (bus: string | undefined, unit: string | undefined): void => {
    let position = Number(bus ?? 0) * units + Number(unit ?? 0);
    while (unit === undefined && claimed.has(position)) position += 1;
    claimed.add(position);
  };
  for (const option of options) {
    const [bus, unit, index] = ['bus', 'unit', 'index'].map((key) => property(option, key));
    if (ide_shorthands.has(option.name)) claimed.add(ide_shorthands.get(option.name)!);
    if (option.name === '-device' && bus?.startsWith('ide.')) claim(bus.slice('ide.'.length), unit);
    if (option.name !== '-drive' || (property(option, 'if') ?? 'ide') !== 'ide') continue;
    if (index === undefined) claim(bus, unit);
    else claimed.add(Number(index));
  }
  return claimed;
}

/**
 * The commands of a noun of which one was asked for. The others are known by name, and their options are
 * never read: that would take longer than all else a command line needs before it asks the agent.
 */
import { Command, type Option } from 'commander';

class Subcommand extends Command {
  private readonly asked: string;
  /** What gives it its options; null: they have been read. */
  private unread: (() => void)[] | null;

  constructor(name: string, asked: string) {
    super(name);
    this.asked = asked;
    this.unread = name === asked ? null : [];
  }

  override alias(): string;
  override alias(name: string): this;
  override alias(name?: string): this | string {
    if (name === undefined) return super.alias();
    const late = name === this.asked ? this.unread : null;
    if (late !== null) {
      this.unread = null;
      for (const read of late) read();
    }
    return super.alias(name);
  }

  override createCommand(name?: string): Command {
    return new Command(name);
  }

  override option(flags: string, ...rest: readonly unknown[]): this {
    const read = () => super.option(flags, ...(rest as [string?]));
    if (this.unread === null) return read();
    this.unread.push(read);
    return this;
  }

  override addOption(option: Option): this {
    if (this.unread === null) return super.addOption(option);
    this.unread.push(() => super.addOption(option));
    return this;
  }
}

/**
 * Nouns that `program` gets from now on have such commands.
 * @param asked its name; null, or `help`: all are wanted
 */
export function expectCommand(program: Command, asked: string | null): void {
  if (asked === null || asked === 'help') return;
  program.createCommand = (name) => {
    const noun = new Command(name);
    noun.createCommand = (own = '') => new Subcommand(own, asked);
    return noun;
  };
}

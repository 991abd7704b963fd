/** A command that the state machine refused. `code` is the refusal's. */
import { type ErrorInfo, withInfo } from '../../../errors/error-info.ts';

export class CommandRefused extends Error {
  readonly code: string;
  constructor(code: string, message: string, info?: ErrorInfo) {
    super(message);
    this.name = 'CommandRefused';
    this.code = code;
    withInfo(this, info);
  }
}

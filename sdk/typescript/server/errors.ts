/** The errors of the backend SDK. An invalid argument that cannot be sent at all is a `TypeError` or a `RangeError`. */

export class ChatcellsError extends Error {
  override name = this.constructor.name;
  /** The same request may succeed later. The outcome of a write is unknown. */
  temporary = false;
  /** The pause that the server requested. */
  retryAfterMs: number | undefined;
  /** Pass this key to repeat the failed call safely. */
  idempotencyKey: string | undefined;
}

/** There was no complete, readable response. */
export class TransportError extends ChatcellsError {}

/** A webhook or hook request is not authentic. Respond with 401. */
export class VerificationError extends ChatcellsError {}

/** An RFC 9457 problem document. */
export interface Problem {
  readonly type?: string;
  readonly title?: string;
  readonly detail?: string;
  readonly name?: string;
  readonly temp?: boolean;
  /** The conversation's newest `cseq`, after a refused import. */
  readonly head?: number;
  /** The bytes of a stream that the server has, after a delta that would leave a gap. Absent if the stream has ended. */
  readonly at?: number;
}

/** An error response. */
export class ApiError extends ChatcellsError {
  readonly status: number;
  /** The problem's `name`: `not_found`, `scope`, `mid_reuse`, … */
  readonly reason: string;
  /** Empty if a proxy sent something else. */
  readonly problem: Problem;

  constructor(status: number, problem: Problem) {
    const { name = "unknown", detail = "the response is not a problem document" } = problem;
    super(`${status} ${name}: ${detail}`);
    this.status = status;
    this.reason = name;
    this.problem = problem;
    this.temporary = problem.temp ?? [429, 502, 503, 504].includes(status);
  }
}

/** 400: a value is invalid, or the feature is not configured. */
export class BadRequest extends ApiError {}
/** 401: the API key is unknown or revoked. */
export class Unauthorized extends ApiError {}
/** 403: `reason` is `scope`, `denied` or `blocked`. */
export class Forbidden extends ApiError {}
/** 404: the object does not exist, or the named user is not a member. */
export class NotFound extends ApiError {}
/** 409: `reason` is `conflict`, or `mid_reuse` if the idempotency key was used with other arguments. */
export class Conflict extends ApiError {}
/** 413: a size limit was exceeded. */
export class TooLarge extends ApiError {}
/** 429: a rate or concurrency limit was reached. */
export class RateLimited extends ApiError {}
/** 503: the cell has no leader or no room, or the feature awaits the end of an upgrade. */
export class Unavailable extends ApiError {}

import { isBodyLengthMismatch } from "./body-length.ts";
import type { ResponseHeaderBlock } from "./response-block.ts";

const WRONG_BODY = "its body is not as long as its Content-Length says";

/**
 * Validates the order of a response: interim responses (1xx), head, a body of the announced length, trailers. Malformed
 * responses are not forwarded, because recipients could interpret them differently. Source: RFC 9113, 8.1.
 */
export class ResponseOrderValidator {
  /** Whether the final response's head has arrived. */
  hasHead = false;
  /** The number of bytes still expected in a body whose length is known. */
  #bodyLeft = 0;

  /** Whether the body is complete, even if the endpoint has not ended the stream yet. */
  get isWhole(): boolean {
    return this.hasHead && this.#bodyLeft === 0;
  }

  /** Checks a header block. @param method the request's method. @returns the problem, or `""` if valid. */
  headers(block: ResponseHeaderBlock, isEnd: boolean, method: string): string {
    const { status, fault } = block;
    if (fault !== "") return fault;
    if (this.hasHead) {
      if (status !== 0 || !isEnd) return "headers other than trailers follow its head";
    } else if (status < 200) {
      if (status === 0 || isEnd) return "it has no head";
    } else {
      this.hasHead = true;
      const hasBody = method !== "HEAD" && status !== 204 && status !== 304;
      this.#bodyLeft = hasBody ? block.contentLength : 0;
    }
    return isEnd && isBodyLengthMismatch(this.#bodyLeft, true) ? WRONG_BODY : "";
  }

  /** Checks a DATA frame. @returns the problem, or `""` if valid. */
  data(byteCount: number, isEnd: boolean): string {
    if (!this.hasHead) return "its body comes before its head";
    this.#bodyLeft -= byteCount;
    return isBodyLengthMismatch(this.#bodyLeft, isEnd) ? WRONG_BODY : "";
  }
}

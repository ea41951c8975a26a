import type { Duplex } from "node:stream";
import type { Dispatcher } from "undici";
import { ATTEMPT_OVER } from "./attempt-error.ts";

type Controller = Dispatcher.DispatchController;
type Handler = Dispatcher.DispatchHandler;
type Headers = Parameters<NonNullable<Handler["onResponseEnd"]>>[1];

/**
 * Forwards undici's callbacks until one attempt ends. undici cannot remove a request from its queue, so the request of an
 * ended attempt would otherwise be sent later, and be mistaken for the next attempt.
 */
export class AttemptHandler implements Handler {
  #handler: Handler | undefined;

  constructor(handler: Handler) {
    this.#handler = handler;
  }

  get isDetached(): boolean {
    return this.#handler === undefined;
  }

  detach(): void {
    this.#handler = undefined;
  }

  onRequestStart(controller: Controller, context: unknown): void {
    if (this.#handler === undefined) controller.abort(ATTEMPT_OVER);
    else this.#handler.onRequestStart?.(controller, context);
  }

  onRequestUpgrade(controller: Controller, status: number, headers: Headers, socket: Duplex): void {
    if (this.#handler === undefined) socket.destroy();
    else this.#handler.onRequestUpgrade?.(controller, status, headers, socket);
  }

  onBodySent(chunk: Buffer): void {
    this.#handler?.onBodySent?.(chunk);
  }

  onRequestSent(): void {
    this.#handler?.onRequestSent?.();
  }

  onResponseStarted(): void {
    this.#handler?.onResponseStarted?.();
  }

  onResponseStart(controller: Controller, status: number, headers: Headers, text?: string): void {
    this.#handler?.onResponseStart?.(controller, status, headers, text);
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    this.#handler?.onResponseData?.(controller, chunk);
  }

  onResponseEnd(controller: Controller, trailers: Headers): void {
    this.#handler?.onResponseEnd?.(controller, trailers);
  }

  onResponseError(controller: Controller, error: Error): void {
    this.#handler?.onResponseError?.(controller, error);
  }
}

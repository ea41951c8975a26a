import { Response as UndiciResponse } from "undici";

/** The responses of `mesh.fetch`. */
const adopted = new WeakSet<object>();

Object.defineProperty(UndiciResponse, Symbol.hasInstance, {
  configurable: true,
  value(this: unknown, value: object): boolean {
    const isAdopted = this === UndiciResponse && adopted.has(value);
    return isAdopted || Function.prototype[Symbol.hasInstance].call(this, value);
  },
});

function textStream(this: Response): ReadableStream<string> {
  return (this.body ?? new Blob([]).stream()).pipeThrough(new TextDecoderStream());
}

/**
 * Lets a response of the platform pass for one of the package undici, which `mesh.fetch` once returned: it gets the
 * one method that it may lack, and `instanceof` holds for both classes. Other responses are not affected.
 */
export function alsoUndici(response: Response): Response {
  adopted.add(response);
  if ("textStream" in response) return response;
  return Object.defineProperty(response, "textStream", {
    value: textStream,
    writable: true,
    configurable: true,
  });
}

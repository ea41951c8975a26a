import type {
  Dispatcher,
  RequestInit as UndiciInit,
  RequestInfo as UndiciInput,
  Response as UndiciResponse,
} from "undici";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { meshHost } from "./mesh-host.ts";
import { withOwnForm } from "./own-form.ts";
import { alsoUndici } from "./undici-response.ts";

type Input = Parameters<typeof globalThis.fetch>[0];
type Init = Parameters<typeof globalThis.fetch>[1];

/** A method, because its parameters are compared loosely: the platform's `fetch` can then stand in for it. */
interface Fetcher {
  fetch<Result extends Response | UndiciResponse = Response>(
    input: Input | UndiciInput,
    init?: Init | UndiciInit,
  ): Promise<Result>;
  fetch(input: Input, init?: Init): Promise<Response>;
}

/** The platform's `fetch`, which also reaches services of the mesh. It takes and gives the types of undici, too. */
export type MeshFetch = Fetcher["fetch"];

/** Kept from the start, because a program may replace the globals with `mesh.fetch` or undici's classes. */
const { fetch, FormData, Request } = globalThis;

/**
 * The platform's `fetch` over a dispatcher.
 *
 * @returns a `fetch` that rejects with the MeshError itself when the mesh refused the request.
 */
export function meshFetch(dispatcher: Dispatcher): MeshFetch {
  return async (input: Input, init?: Init) => {
    const request = await ownRequest(input);
    try {
      return alsoUndici(await fetch(...withDispatcher(request, init, dispatcher)));
    } catch (error) {
      throw named(error, request);
    }
  };
}

function withDispatcher(input: Input, init: Init, dispatcher: Dispatcher): [Input, RequestInit] {
  // `dispatcher` is an extension of Node, and its types refer to another copy of the class.
  const through = { dispatcher } as object;
  // Getters of a class instance, such as another Request, are lost when it is spread.
  if (!isPlain(init)) return [new Request(input, init), through];
  if (init?.body === undefined) return [input, { ...init, ...through }];
  const body = withOwnForm(init.body, FormData) as FormData;
  return [input, { ...init, body, ...through }];
}

function isPlain(init: Init): boolean {
  const prototype: unknown = Object.getPrototypeOf(init ?? {});
  return prototype === Object.prototype || prototype === null;
}

/**
 * Converts a Request of the package undici, which the platform would take for a URL. Its body is read first,
 * because it does not reveal its length, which services need.
 */
async function ownRequest(input: Input): Promise<Input> {
  if (input instanceof Request || !isRequest(input)) return input;
  const { url, method, headers, redirect, signal } = input;
  const body = input.body === null ? null : await input.arrayBuffer();
  return new Request(url, { method, headers: [...headers], redirect, signal, body });
}

function isRequest(input: unknown): input is Request {
  return Object.prototype.toString.call(input) === "[object Request]";
}

/** Puts the cause of a failed request to the mesh into the error itself. */
function named(error: unknown, input: Input): unknown {
  if (!(error instanceof TypeError) || !(error.cause instanceof Error)) return error;
  const { cause } = error;
  if (cause instanceof MeshError) return cause;
  const isForMesh = meshHost(input instanceof Request ? input.url : String(input)) !== "";
  return isForMesh ? new TypeError(`${error.message}: ${cause.message}`, { cause }) : error;
}

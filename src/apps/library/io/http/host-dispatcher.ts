import type { Dispatcher } from "undici";
import { Agent, Dispatcher1Wrapper } from "./undici-parts.ts";

/** Node and all copies of undici share one global dispatcher for each version of the handler interface. */
function globalDispatcher(version: 1 | 2): Dispatcher | undefined {
  return Reflect.get(globalThis, Symbol.for(`undici.globalDispatcher.${version}`));
}

/** Older copies of undici use handlers with other method names. */
export function isLegacyHandler(handler: Dispatcher.DispatchHandler): boolean {
  return handler.onRequestStart === undefined;
}

/**
 * Sends requests where they would go without the mesh, such as through the application's proxy. The global dispatchers
 * are read only once, because the application may later replace them with the mesh's dispatcher.
 */
export function captureHostDispatcher(): Pick<Dispatcher, "dispatch"> {
  const current = globalDispatcher(2) ?? new Agent();
  const legacy = globalDispatcher(1) ?? new Dispatcher1Wrapper(current);
  return {
    dispatch: (options, handler) =>
      (isLegacyHandler(handler) ? legacy : current).dispatch(options, handler),
  };
}

import { EndpointCache } from "../../../src/client/endpoint-cache.ts";

/** An endpoint cache without subscriptions, for tests of the connection alone. */
export const EMPTY_ENDPOINT_CACHE = new EndpointCache([], () => undefined);

import { EndpointCache } from "../../../src/client/endpoint-cache.ts";

/** No subscriptions, for tests of the connection alone. */
export const EMPTY_ENDPOINT_CACHE = new EndpointCache([], () => undefined);

import { EndpointCache } from "../../../src/client/endpoint-cache.ts";

/** No subscriptions, for tests of the connection alone. */
export const WATCHES_NOTHING = new EndpointCache([], () => undefined);

/** Control plane listeners for clients of other registries. Each name is also the name of the listener's setting. */
export const COMPAT_LISTENER_NAMES = ["dns", "consul", "eureka", "nacos", "nacosHttp"] as const;

export type CompatListenerName = (typeof COMPAT_LISTENER_NAMES)[number];

/** The bound `host:port` of each open compatibility listener. */
export type CompatListenerAddresses = Readonly<Partial<Record<CompatListenerName, string>>>;

/** Ports of the control plane for programs that were written for another registry; each is also the name of its setting. */
export const COMPAT_LISTENER_NAMES = ["dns", "consul", "eureka", "nacos", "nacosHttp"] as const;

export type CompatListenerName = (typeof COMPAT_LISTENER_NAMES)[number];

/** `host:port` as bound, of those that are open. */
export type CompatListenerAddresses = Readonly<Partial<Record<CompatListenerName, string>>>;

/** Ports of the control plane for programs that were written for another registry; each is also the name of its setting. */
export const DOOR_NAMES = ["dns", "consul", "eureka", "nacos", "nacosHttp"] as const;

export type DoorName = (typeof DOOR_NAMES)[number];

/** `host:port` as bound, of those that are open. */
export type DoorAddresses = Readonly<Partial<Record<DoorName, string>>>;

import { isIP } from "node:net";
import { protocolToUse, type TrafficKind } from "../../routing/core/port-choice.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { joinHostPort } from "../../shared/core/host-port.ts";
import { invariant } from "../../shared/core/invariant.ts";
import { systemNetwork } from "../../shared/network/local-network.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { Exchange } from "../exchange.ts";
import type { InboundInstance } from "../inbound-address.ts";
import { ADDRESSES_VALID_MS, defaultSourceAddress } from "../source-address.ts";
import { isFromGateway } from "./internal-headers.ts";

type TargetsByTraffic = Readonly<Record<TrafficKind, AttemptTarget>>;

/** Decides to which address, and from which, an inbound listener connects to its application. */
export class ProgramTargets {
  readonly isTcp: boolean;
  readonly #program: InboundInstance;
  readonly #host: string;
  readonly #clock: Clock;
  /**
   * Servers such as uvicorn and gunicorn believe forwarding headers only from loopback. A gateway's requests therefore
   * arrive as from a reverse proxy on the same machine.
   */
  readonly #forVisitors: TargetsByTraffic;
  #forCallers: TargetsByTraffic;
  /** The host's IP address, or for a name, the address from which the system would connect. */
  #hostAddress: string;
  /** A machine's addresses change, for example when a laptop joins another network. */
  #validUntilMs = Number.NEGATIVE_INFINITY;

  /** @param program the instance, with only one port. @param host the address on which the program listens */
  constructor(program: InboundInstance, host: string, clock: Clock) {
    this.#program = program;
    this.#host = host;
    this.#hostAddress = host;
    this.#clock = clock;
    this.#forVisitors = targetsOf(program, host, program.sourceAddress);
    this.#forCallers = this.#forVisitors;
    this.isTcp = this.#forVisitors.http.protocol === "tcp";
    if (isIP(host) === 0) void this.#resolveHost();
  }

  of(exchange: Exchange): AttemptTarget {
    const isVisitor = !this.isTcp && isFromGateway(exchange);
    return (isVisitor ? this.#forVisitors : this.#currentForCallers())[exchange.traffic];
  }

  #currentForCallers(): TargetsByTraffic {
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#validUntilMs) return this.#forCallers;
    this.#validUntilMs = nowMs + ADDRESSES_VALID_MS;
    const { sourceAddress, inbound, otherAddresses } = this.#program;
    // Node tries a container's addresses in turn only without a source address. A container never sees loopback anyway.
    if (otherAddresses !== undefined) return this.#forCallers;
    const source = sourceAddress ?? defaultSourceAddress(this.#hostAddress, inbound);
    if (source !== this.#forCallers.tcp.sourceAddress)
      this.#forCallers = targetsOf(this.#program, this.#host, source);
    return this.#forCallers;
  }

  /** A name can lead to loopback too. Debian's hosts file maps the machine's own name to 127.0.1.1. */
  async #resolveHost(): Promise<void> {
    const destination = joinHostPort(this.#host, this.#forVisitors.tcp.port);
    // The health check reports a name that does not resolve.
    const route = await systemNetwork.routeTo(destination).catch(() => undefined);
    if (route === undefined) return;
    this.#hostAddress = route.source;
    this.#validUntilMs = Number.NEGATIVE_INFINITY;
  }
}

function targetsOf(
  program: InboundInstance,
  host: string,
  sourceAddress: string | undefined,
): TargetsByTraffic {
  const [port] = program.instance.ports;
  invariant(port !== undefined, `${program.key} has a port`);
  const target = {
    address: { kind: isIP(host) === 0 ? "hostname" : "ip", value: host },
    port: port.port,
    // Namespaces are never empty, so this key cannot collide with another endpoint's key.
    key: `/inbound/${program.key}/${host}/${sourceAddress ?? ""}`,
    sourceAddress,
    otherAddresses: program.otherAddresses,
  } as const;
  return {
    http: { ...target, protocol: protocolToUse(port, "http") },
    grpc: { ...target, protocol: protocolToUse(port, "grpc") },
    tcp: { ...target, protocol: "tcp" },
  };
}

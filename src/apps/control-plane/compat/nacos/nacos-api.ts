import type { RegistryService } from "../../../../api/registry-service.ts";
import { type PeerContact, STANDALONE_CONTACT } from "../../../../registry/contact.ts";
import { hostOf } from "../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { NACOS_REQUEST_HANDLERS, type NacosClient } from "./answers.ts";
import type { NacosApi, NacosConnection, NacosSink } from "./nacos-service.ts";
import { NacosRegistrations } from "./registrations.ts";
import { NacosSubscriptions } from "./subscriptions.ts";

/** The error code that makes clients reconnect. Source: nacos-client 3.2.1, NacosException.UN_REGISTER. */
const NOT_CONNECTED = 301;

/** Source: nacos-client 3.2.1, NacosException.NO_HANDLER. */
const NO_HANDLER = 302;

/** Implements the naming part of Nacos' gRPC protocol, so that Nacos clients work unchanged. */
export function nacosApi(
  registry: RegistryService,
  clock: Clock,
  contact: Pick<PeerContact, "hearsAll"> = STANDALONE_CONTACT,
): NacosApi {
  /** Keyed by peer address, which links a unary request to its client's stream. */
  const clients = new Map<string, NacosClient>();
  return {
    async request(caller, { type, body }) {
      registry.checkCaller(asNacosCaller(caller));
      if (type === "ServerCheckRequest") {
        const answer = { ...OK, connectionId: caller.peer, supportAbilityNegotiation: false };
        return { type: "ServerCheckResponse", body: answer };
      }
      const client = clients.get(caller.peer);
      if (client === undefined) return refusal(NOT_CONNECTED, "this connection has no stream");
      client.registrations.beat();
      const known = NACOS_REQUEST_HANDLERS.get(type);
      if (known === undefined) return refusal(NO_HANDLER, adviceFor(type));
      try {
        return { type: known.type, body: { ...OK, ...(await known.answer(client, body)) } };
      } catch (error) {
        if (!(error instanceof MeshError)) throw error;
        // Uses the request's own response type, because clients treat ErrorResponse as a connection fault and try three
        // times.
        return { type: known.type, body: { ...failure(500, error.message), ...known.nothing } };
      }
    },
    connect(caller, sink) {
      const { peer } = caller;
      const { client, connection } = connect(registry, clock, asNacosCaller(caller), sink);
      clients.set(peer, client);
      return {
        message: connection.message,
        closed(hasLeft) {
          // A new connection may already have reused the peer address.
          if (clients.get(peer) === client) clients.delete(peer);
          // Deregister only if all peers are reachable, because the client may have moved to an unreachable replica.
          connection.closed(hasLeft && contact.hearsAll);
        },
      };
    },
  };
}

/** Marks a caller as connected through a Nacos port, whose clients cannot present a token. */
export function asNacosCaller(caller: Principal): Principal {
  // Copy the fields by name, because a spread would miss `peer` if it is a getter on the prototype.
  const { name, peer, holder, services } = caller;
  return { name, peer, port: "nacos", ...(holder && { holder }), ...(services && { services }) };
}

function connect(
  registry: RegistryService,
  clock: Clock,
  caller: Principal,
  sink: NacosSink,
): { readonly client: NacosClient; readonly connection: NacosConnection } {
  const sendAway = () =>
    sink.fail(new MeshError("DRAINING", "this replica sends its clients to others; connect again"));
  const session = registry.attach(caller, `nacos-${hostOf(caller.peer)}`, {
    notice: (lease, kind) => registrations.handleLeaseNotice(lease, kind),
    drain: sendAway,
    end: sendAway,
  });
  const registrations = new NacosRegistrations(session, registry, registry.placeOf(caller).machine);
  const subscriptions = new NacosSubscriptions(registry, clock, caller, sink);
  const connection: NacosConnection = {
    message: () => registrations.beat(),
    closed(hasLeft) {
      subscriptions.closed();
      // Instances that cannot be deregistered here expire later.
      registrations.closed(hasLeft).catch(() => undefined);
    },
  };
  return { client: { registry, caller, registrations, subscriptions }, connection };
}

const OK = { resultCode: 200, errorCode: 0, success: true };

function failure(errorCode: number, message: string) {
  return { resultCode: 500, errorCode, success: false, message };
}

function refusal(errorCode: number, message: string) {
  return { type: "ErrorResponse", body: failure(errorCode, message) };
}

function adviceFor(type: string): string {
  if (type.startsWith("Config")) {
    return "Weir keeps no configuration: give the configuration client the address of a Nacos server (spring.cloud.nacos.config.server-addr)";
  }
  if (type === "PersistentInstanceRequest") {
    return "Weir keeps instances while their programs run: register with ephemeral=true, or use `weir register`";
  }
  return `Weir does not know ${type.slice(0, 100)}: it registers and finds instances; use a Nacos server for the rest`;
}

import { PeerServiceService } from "../../../../../gen/weir/v1/peer.ts";
import {
  connectGrpcService,
  unverifiedTlsAccess,
} from "../../../../../identity/member/identity-client.ts";
import { splitHostPort } from "../../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { describeNetworkError } from "../../../../../shared/grpc/client/api-error.ts";
import type { ChannelAccess } from "../../../../../shared/grpc/client/channel-access.ts";
import { tcpProber } from "../../../../../shared/probe/tcp-prober.ts";
import { TcpConnectError } from "../../core/peer-report.ts";
import type { PeerTransport } from "./peer-protocol.ts";

const CONNECT_TIMEOUT_MS = 2_000;

/** Opens and closes a TCP connection. Rejects with the reason of a failure. */
export async function probePort(address: string, signal: AbortSignal): Promise<void> {
  const { ok, detail } = await tcpProber.probe(
    { kind: "tcp", ...splitHostPort(address) },
    CONNECT_TIMEOUT_MS,
    signal,
  );
  if (!ok) throw new TcpConnectError(detail);
}

/** Uses a new connection for each call, because a firewall may pass established connections after it has closed a port. */
export function grpcPeerTransport(signal: AbortSignal): PeerTransport {
  const access: ChannelAccess = {
    ...unverifiedTlsAccess(),
    explain: async (_, details) => ({ message: describeNetworkError(details) }),
  };
  return async (address, request, timeoutMs) => {
    // Probe the port first: grpc-js cannot cancel a connection attempt, so attempts to a dead machine would pile up.
    await probePort(address, signal);
    const { api, close } = connectGrpcService(PeerServiceService, address, access);
    signal.addEventListener("abort", close);
    try {
      return await api.checkPeer(request, timeoutMs);
    } catch (cause) {
      throw cause instanceof MeshError && cause.code === "TIMEOUT"
        ? new Error("the port is open, but the process does not respond", { cause })
        : cause;
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  };
}

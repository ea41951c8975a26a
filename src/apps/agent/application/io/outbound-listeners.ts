import { joinHostPort } from "../../../../core/model/host-port.ts";
import type { PlacedUpstream } from "../../../../core/routing/upstream-places.ts";
import { ProxyListener } from "../../../../io/proxy/proxy-listener.ts";
import {
  TcpListener,
  type TcpListenerOptions,
  type TcpListenerSpec,
} from "../../../../io/proxy/tcp/tcp-listener.ts";
import type { ListenerSpec, OpenListener } from "../../../../ports/listener.ts";
import type { ListenerSecurity } from "../../../../ports/listener-security.ts";
import { uniqueKeys } from "../../runtime/core/unique-keys.ts";

/** The key of the port to which applications send requests for any service. */
export const LISTEN_KEY = "listen";

/** The addresses at which applications call other services. */
export interface OutboundPorts {
  /** `""` for none. */
  readonly listen: string;
  readonly mayMove: boolean;
  readonly tcp: readonly TcpListenerSpec[];
  readonly upstreams: readonly PlacedUpstream[];
}

/** `security` applies only to `listen`, because the clients of the other ports speak the protocol of their service. */
export function outboundListeners(
  { listen, mayMove, tcp, upstreams }: OutboundPorts,
  { security, ...options }: TcpListenerOptions & { readonly security: ListenerSecurity },
): ListenerSpec[] {
  const { handler, pools, log } = options;
  const main: ListenerSpec = {
    key: LISTEN_KEY,
    address: listen,
    mayMove,
    async open(address, bind) {
      const listener = new ProxyListener({ handler, pools, security });
      return opened(listener, await listener.listen(address, bind));
    },
  };
  const ofUpstreams = upstreams.flatMap((upstream): ListenerSpec[] => {
    const host = joinHostPort(upstream.host, upstream.port);
    const open: ListenerSpec["open"] = async (address, bind) => {
      const listener = new ProxyListener({ handler, pools });
      return opened(listener, await listener.listenFor({ listen: address, host }, bind, log));
    };
    const key = `${upstream.namespace}/${upstream.service}=${host}`;
    return upstream.listen === undefined ? [] : [{ key, address: upstream.listen, open }];
  });
  const keys = tcpKeys(tcp);
  const ofTcp = tcp.map(
    (port, i): ListenerSpec => ({
      key: keys[i] ?? "",
      address: port.listen,
      async open(address, bind) {
        const listener = new TcpListener({ ...port, listen: address }, options);
        return opened(listener, await listener.listen(bind));
      },
    }),
  );
  return [...(listen === "" ? [] : [main]), ...ofUpstreams, ...ofTcp];
}

/** The listener keys of the `tcp` setting, in its order. */
export function tcpKeys(tcp: readonly TcpListenerSpec[]): string[] {
  return uniqueKeys(
    tcp.map((one) => [one.listen, one.host, one.acceptProxyProtocol, one.sendProxyProtocol]),
  );
}

function opened(listener: Pick<OpenListener, "stop">, address: string): OpenListener {
  return { address, stop: (graceMs, idleGraceMs) => listener.stop(graceMs, idleGraceMs) };
}

import { ProxyListener } from "../../../../proxy/relay/proxy-listener.ts";
import {
  TcpListener,
  type TcpListenerOptions,
  type TcpListenerSpec,
} from "../../../../proxy/tcp/tcp-listener.ts";
import { destinationOf } from "../../../../routing/core/upstream.ts";
import type { PlacedUpstream } from "../../../../routing/core/upstream-places.ts";
import { joinHostPort } from "../../../../shared/core/host-port.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import type { AdmissionQueues } from "../../../../shared/listener/admission.ts";
import type { ListenerSpec, OpenListener } from "../../../../shared/listener/listener.ts";
import type { ListenerSecurity } from "../../../../shared/listener/listener-security.ts";
import { uniqueKeys } from "../../runtime/core/unique-keys.ts";
import type { ServicePort } from "../service-port.ts";

/** The listener key of the port to which applications send requests for any service. */
export const REQUEST_LISTENER_KEY = "listen";

export interface OutboundPorts {
  /** The address of the general proxy port; `""` if there is none. */
  readonly listen: string;
  readonly mayMove: boolean;
  readonly tcp: readonly (TcpListenerSpec & Pick<ServicePort, "service">)[];
  readonly upstreams: readonly PlacedUpstream[];
}

interface OutboundDependencies extends TcpListenerOptions {
  readonly admission: AdmissionQueues;
  readonly security: ListenerSecurity;
  readonly servicePorts: { follow(port: ServicePort): () => void };
}

/** `security` applies only to the `listen` port, because clients of the other ports speak their service's protocol. */
export function outboundListeners(
  { listen, mayMove, tcp, upstreams }: OutboundPorts,
  { admission, security, servicePorts, ...options }: OutboundDependencies,
): ListenerSpec[] {
  const { handler, pools, log } = options;
  const main: ListenerSpec = {
    key: REQUEST_LISTENER_KEY,
    address: listen,
    mayMove,
    async open(address, bind) {
      const listener = new ProxyListener({ handler, pools, admission, security });
      return opened(listener, await listener.listen(address, bind));
    },
  };
  const ofUpstreams = upstreams.flatMap((upstream): ListenerSpec[] => {
    const host = joinHostPort(upstream.host, upstream.port);
    const service = serviceKey(upstream.namespace, upstream.service);
    const { targetPort, instance, isTcp = false } = upstream;
    const open: ListenerSpec["open"] = async (address, bind) => {
      const listener = new ProxyListener({ handler, pools, admission });
      const bound = await listener.listenFor({ listen: address, host }, bind, log);
      const setAccepting = listener.setAccepting.bind(listener);
      return opened(
        listener,
        bound,
        servicePorts.follow({
          address: host,
          service,
          destination: destinationOf(upstream),
          isTcp,
          waitsForEndpoints: !isTcp,
          setAccepting,
        }),
      );
    };
    const key = JSON.stringify([service, targetPort, instance, host, isTcp]);
    return upstream.listen === undefined ? [] : [{ key, address: upstream.listen, open }];
  });
  const keys = tcpListenerKeys(tcp);
  const ofTcp = tcp.map(
    (port, i): ListenerSpec => ({
      key: keys[i] ?? "",
      address: port.listen,
      async open(address, bind) {
        const listener = new TcpListener({ ...port, listen: address }, options);
        const bound = await listener.listen(bind);
        const setAccepting = listener.setAccepting.bind(listener);
        return opened(
          listener,
          bound,
          servicePorts.follow({
            address: port.listen,
            service: port.service,
            destination: {},
            isTcp: true,
            waitsForEndpoints: true,
            setAccepting,
          }),
        );
      },
    }),
  );
  return [...(listen === "" ? [] : [main]), ...ofUpstreams, ...ofTcp];
}

export function tcpListenerKeys(tcp: readonly TcpListenerSpec[]): string[] {
  return uniqueKeys(
    tcp.map((one) => [one.listen, one.host, one.acceptProxyProtocol, one.sendProxyProtocol]),
  );
}

function opened(
  listener: Pick<OpenListener, "stop">,
  address: string,
  onStop?: () => void,
): OpenListener {
  return {
    address,
    stop(graceMs, idleGraceMs) {
      onStop?.();
      return listener.stop(graceMs, idleGraceMs);
    },
  };
}

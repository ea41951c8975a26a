/** Two Envoys and two HAProxies with mutual TLS between them, with certificates of the form that Weir issues. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Svid } from "../../src/identity/mesh-identity.ts";
import type { Protocol } from "../../src/shared/core/instance.ts";
import { freePort } from "../../test/support/harness/free-port.ts";
import { testAuthority } from "../../test/support/identity/test-identity.ts";
import { EXTENSIONS, SPEAKS_HTTP2, startEnvoy } from "../proxy/envoy.ts";
import { startHaproxy } from "../proxy/haproxy.ts";
import { floorRelay } from "../proxy/node.ts";
import type { ProxySubject, RunningProxy } from "../proxy/subject.ts";

/** For TCP, a pair of floor relays is added. @param folder for their files */
export async function peerPairs(folder: string, protocol: Protocol): Promise<ProxySubject[]> {
  const [isHttp2, isTcp] = [protocol === "http2", protocol === "tcp"];
  const authority = await testAuthority();
  const [web, echo] = [(await authority.svids("web"))[0], (await authority.svids("echo"))[0]];
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const ca = file("ca.pem", authority.trust.roots);
  const cluster = isHttp2 ? SPEAKS_HTTP2 : {};
  const envoy: ProxySubject = {
    name: "envoy",
    async start(backends) {
      const second = await startEnvoy(backends, [await freePort()], cluster, {
        isTcp,
        chain: envoyTls("Downstream", echo, web.id, ca, { require_client_certificate: true }),
        manager: {
          forward_client_cert_details: "SANITIZE_SET",
          set_current_client_cert_details: { uri: true },
        },
      });
      const options = { ...cluster, ...envoyTls("Upstream", web, echo.id, ca) };
      return pair(
        await startEnvoy([second.address], [await freePort()], options, { isTcp }),
        second,
      );
    },
  };
  const ssl = (name: string, { cert, key }: Svid): string =>
    `ssl crt ${file(name, cert + key)} ca-file ${ca} verify required ciphersuites TLS_AES_128_GCM_SHA256${isHttp2 ? " alpn h2" : ""}`;
  const haproxy: ProxySubject = {
    name: "haproxy",
    async start(backends) {
      const second = await startHaproxy(backends, [await freePort()], "roundrobin", {
        isTcp,
        bind: ssl("echo.pem", echo),
        frontend: isTcp ? "" : "http-request set-header x-caller %[ssl_c_s_dn]",
        server: isHttp2 ? "proto h2" : "",
      });
      const more = { isTcp, server: ssl("web.pem", web) };
      return pair(
        await startHaproxy([second.address], [await freePort()], "roundrobin", more),
        second,
      );
    },
  };
  const relay = (name: string, { cert, key }: Svid, ...flags: string[]): ProxySubject => {
    const pem = file(name, cert + key);
    return floorRelay({}, ["--cert", pem, "--key", pem, "--ca", ca, ...flags]);
  };
  const floor: ProxySubject = {
    name: "floor",
    async start(backends) {
      const second = await relay("echo.pem", echo).start(backends);
      return pair(await relay("web.pem", web, "--dials").start([second.address]), second);
    },
  };
  return isTcp ? [envoy, haproxy, floor] : [envoy, haproxy];
}

export function pair(first: RunningProxy, second: RunningProxy): RunningProxy {
  const stop = async () => void (await Promise.all([first.stop(), second.stop()]));
  return { address: first.address, pid: first.pid, secondPid: second.pid, stop };
}

export function envoyTls(
  side: "Downstream" | "Upstream",
  { cert, key }: Svid,
  peerId: string,
  caFile: string,
  more: object = {},
): object {
  const common_tls_context = {
    tls_params: {
      tls_minimum_protocol_version: "TLSv1_3",
      tls_maximum_protocol_version: "TLSv1_3",
    },
    tls_certificates: [
      { certificate_chain: { inline_string: cert }, private_key: { inline_string: key } },
    ],
    validation_context: {
      trusted_ca: { filename: caFile },
      match_typed_subject_alt_names: [{ san_type: "URI", matcher: { exact: peerId } }],
    },
  };
  const type = `${EXTENSIONS}.transport_sockets.tls.v3.${side}TlsContext`;
  const typed_config = { "@type": type, common_tls_context, ...more };
  return { transport_socket: { name: "envoy.transport_sockets.tls", typed_config } };
}

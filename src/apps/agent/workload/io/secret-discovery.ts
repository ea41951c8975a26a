import { SECRET_NAMES } from "../../../../discovery/core/xds/workload.ts";
import { Secret } from "../../../../gen/envoy/extensions/transport_sockets/tls/v3/tls.ts";
import type { SecretDiscoveryServiceServer } from "../../../../gen/envoy/service/secret/v3/sds.ts";
import { sha256Base64Url } from "../../../../identity/tls/keys.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { duplexHandler } from "../../../../shared/grpc/server/handler.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { WorkloadIdentity } from "./workload-identity.ts";

const TYPE_URL = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret";

/** Implements Envoy's Secret Discovery Service (SDS) for a single identity. */
export function createSdsServer(
  identity: WorkloadIdentity,
  log: Log,
): SecretDiscoveryServiceServer {
  return {
    streamSecrets: duplexHandler((stream) => {
      let names: readonly string[] = [];
      let sentCount = 0;
      const send = (): void => {
        if (names.length === 0) return;
        const resources = names.map((name) => ({
          typeUrl: TYPE_URL,
          value: Buffer.from(Secret.encode(secretOf(identity, name)).finish()),
        }));
        const versionInfo = sha256Base64Url(identity.svid().cert + identity.trust().roots);
        stream.write({ versionInfo, resources, typeUrl: TYPE_URL, nonce: String(++sentCount) });
      };
      return {
        message({ resourceNames, errorDetail }) {
          if (errorDetail !== undefined)
            log.warn({ reason: errorDetail.message.slice(0, 300) }, "Envoy rejects a secret");
          const wanted = [...new Set(resourceNames)].sort();
          // A request with unchanged names is an acknowledgement, and needs no response.
          if (wanted.join() === names.join()) return;
          for (const name of wanted) secretOf(identity, name);
          names = wanted;
          send();
        },
        closed: identity.onChange(send),
      };
    }),
  };
}

/** @throws MeshError INVALID_ARGUMENT for an unknown name */
function secretOf(identity: WorkloadIdentity, name: string): Secret {
  const { id, cert, key } = identity.svid();
  const { trustDomain, roots } = identity.trust();
  const inline = (value: string) => ({ specifier: { $case: "inlineString" as const, value } });
  if (name === SECRET_NAMES.cert || name === id) {
    const value = { certificateChain: inline(cert), privateKey: inline(key) };
    return { name, type: { $case: "tlsCertificate", value } };
  }
  if (name === SECRET_NAMES.roots || name === `spiffe://${trustDomain}`) {
    const value = {
      trustedCa: inline(roots),
      caCertificateProviderInstance: undefined,
      matchSubjectAltNames: [],
      matchTypedSubjectAltNames: [],
    };
    return { name, type: { $case: "validationContext", value } };
  }
  const description = `${quoteUntrusted(name)} is unknown; this socket has ${SECRET_NAMES.cert} (${id}) and ${SECRET_NAMES.roots}`;
  throw invalidArgument([{ field: "resource_names", description }]);
}

import { exceptions, proxyVariables } from "../../../../core/model/proxy-variables.ts";
import type { Container } from "./pod.ts";
import { refusal } from "./pod-instance.ts";
import type { PodUpstreams } from "./pod-upstreams.ts";

const AGENT_URL = "http://127.0.0.1:15001";

/** The API server needs no agent. */
const DIRECT = [
  "$(KUBERNETES_SERVICE_HOST)",
  "kubernetes.default.svc",
  "kubernetes.default.svc.cluster.local",
];

/** A pod's variable hides that of its image, and many images set JAVA_TOOL_OPTIONS. */
const JAVA_VARIABLE = "JDK_JAVA_OPTIONS";

/** What an earlier injection appended. */
const APPENDED =
  /,?localhost,127\.0\.0\.1,::1,169\S*internal(,\.svc,\.cluster\.local|,\$\(KUBERNETES\S*?cluster\.local)| ?-Dhttp\.proxyHost=127\.0\.0\.1 -Dhttp\.proxyPort=15001 .*?\[::1\]/;

/**
 * The variables that a program's container gets.
 * @param proxy the annotation
 * @throws MeshError INVALID_ARGUMENT when an upstream can be reached only by a variable that cannot be set
 */
export function podVariables(
  { name, env, envFrom, command, args }: Container,
  proxy: string | undefined,
  { names, proxyOnly }: PodUpstreams,
): { readonly name: string; readonly value: string }[] {
  const given = ownVariables(
    Object.fromEntries((env ?? []).map(({ name, value = "" }) => [name, value])),
  );
  // A ConfigMap may hold the company's proxy, which a variable here would replace.
  const takesTls = proxy === "true" || !envFrom?.length;
  const options = {
    direct: DIRECT,
    takesTls,
    javaVariable: JAVA_VARIABLE,
    command: [command ?? [], args ?? []].flat(),
  };
  const proxiesOf = (own: typeof given) =>
    proxy === "false" ? {} : proxyVariables(own, AGENT_URL, options);
  const isWhole = "https_proxy" in proxiesOf(given);
  if (!isWhole && proxyOnly.length > 0)
    throw refusal(
      `the pod listens on the port of the upstream ${proxyOnly[0]}, so ${name} can reach that only with the agent as its proxy. Set weir.mesh/proxy: "true" if it needs no other proxy, or weir.mesh/capture: "true"`,
    );
  // Another proxy knows nothing of the mesh.
  const direct = isWhole ? [] : names.filter((one) => !given["no_proxy"]?.split(",").includes(one));
  const excepted = direct.length === 0 ? {} : exceptions(given, direct);
  const wanted = { WEIR_AGENT: AGENT_URL, ...excepted, ...proxiesOf({ ...given, ...excepted }) };
  // One that comes from a ConfigMap or a Secret cannot be extended.
  const isReference = (key: string) => env?.some((one) => one.name === key && "valueFrom" in one);
  return Object.entries(wanted).flatMap(([key, value]) =>
    isReference(key) ? [] : { name: key, value },
  );
}

/** Without what an earlier injection set, so that this one brings it up to date. */
function ownVariables(given: Record<string, string>): Record<string, string> {
  if (given["http_proxy"] !== AGENT_URL) return given;
  const own = Object.entries(given).filter(([, value]) => value !== AGENT_URL);
  return Object.fromEntries(
    own.map(([name, value]) => [name, value.replace(APPENDED, "").replace(/^,/, "")]),
  );
}

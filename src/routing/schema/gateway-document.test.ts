import { expect, test } from "vitest";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { parseGateways } from "./gateway-document.ts";

const routesOf = (text: string): string[] =>
  parseGateways("edge.yaml", text)
    .flatMap(({ routes }) => routes)
    .map(({ host, path, cluster, stripsPath }) => `${host}${path} ${cluster} ${stripsPath}`);

test("gateway routes can name services in any namespace, and are sorted by longest path", () => {
  const text = `
gateway: edge
listen: "[::]:8080"
routes:
  - { service: web }
  - { host: shop.example.com, path: /orders/, service: shop/orders, strip_path: true }
`;
  expect(routesOf(text)).toEqual([
    "shop.example.com/orders shop/orders true",
    "* default/web false",
  ]);
  expect(parseGateways("edge.yaml", text)[0]).toMatchObject({ address: "::", port: 8080 });
});

function problemOf(text: string): string {
  try {
    parseGateways("edge.yaml", text);
  } catch (error) {
    if (error instanceof MeshError) return error.message;
    throw error;
  }
  return "";
}

const edge = (more: string): string => `{ gateway: edge, listen: "0.0.0.0:80", ${more} }`;

test.each([
  [edge("routes: [{ service: Orders }]"), /routes\.0\.service.*names no service/],
  [edge('routes: [{ service: "a:admin" }]'), /routes\.0\.service.*leave its name out/],
  [edge("routes: []"), /edge\.yaml: routes/],
  [edge("routes: [{ service: a, path: b }]"), /routes\.0\.path.*must begin with \//],
  [edge("route: [{ service: a }]"), /route.*did you mean "routes"/],
  ['{ gateway: edge, listen: "80", routes: [{ service: a }] }', /listen.*ADDRESS:PORT/],
  [edge("escaped_slashes: allow, routes: [{ service: a }]"), /escaped_slashes.*one of .*keep/],
  [
    edge("underscores_in_headers: true, routes: [{ service: a }]"),
    /underscores_in_headers.*one of .*allow/,
  ],
  [edge("escaped_slash: keep, routes: [{ service: a }]"), /did you mean "escaped_slashes"/],
  ["", /holds no gateway; write "gateway: edge"/],
])("the gateway file %s is rejected with %s", (text, problem) => {
  expect(problemOf(text)).toMatch(problem);
});

import { rootCertificates } from "node:tls";
import { expect, test } from "vitest";
import { workloadOf } from "../../../routing/core/rolling-update.ts";
import type { Log } from "../../../shared/log/log.ts";
import { PodFacts } from "./pod-facts.ts";

function deploymentIn(clusterCa: string): string | undefined {
  const metadata = new Map([["kubernetes.pod", "orders-5d4f9c7b66-x7k2p"]]);
  const config = { instances: [{ instance: { metadata } }] };
  const facts = new PodFacts(false, clusterCa, {} as Log);
  const [local] = facts.addTo(config as unknown as Parameters<PodFacts["addTo"]>[0]).instances;
  return local && workloadOf(local.instance.metadata);
}

test("the CA of a pod's cluster tells Deployments of the same name apart", () => {
  const [east = "", west = ""] = rootCertificates;
  expect(deploymentIn(east)).not.toBe(deploymentIn(west));
  expect(deploymentIn(`${east}\n${west}`)).toBe(deploymentIn(east));
  expect(deploymentIn("")).toBe("orders");
});

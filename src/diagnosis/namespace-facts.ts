import { DEFAULT_NAMESPACE } from "../shared/core/names.ts";
import type { MeshFacts } from "./facts.ts";
import { isServiceAlarm } from "./rule.ts";
import { cliNameOfKey, cliServiceName } from "./service-name.ts";

/** Omits the services of other namespaces, unless they cause a problem in this one. Facts about the mesh itself stay. */
export function factsOfNamespace(facts: MeshFacts, namespace: string): MeshFacts {
  const { alarms, causes, callerSupport, reported } = facts;
  const isInside = (name: string): boolean =>
    name.includes("/") ? name.startsWith(`${namespace}/`) : namespace === DEFAULT_NAMESPACE;
  const verdicts = [...(causes?.services ?? [])];
  const blamed = new Set(
    verdicts.filter(([name]) => isInside(name)).map(([, { cause }]) => cause.subject),
  );
  const isAsked = (name: string): boolean => isInside(name) || blamed.has(name);
  const ofKeys = <Row extends { readonly service: string }>(rows: readonly Row[]): Row[] =>
    rows.filter(({ service }) => isAsked(cliNameOfKey(service)));
  return {
    ...facts,
    services: facts.services?.filter((one) => isAsked(cliServiceName(one))),
    externalServices: facts.externalServices?.filter((one) => one.namespace === namespace),
    callers: facts.callers?.filter((one) => one.namespace === namespace),
    callerSupport: callerSupport && {
      ...callerSupport,
      differences: ofKeys(callerSupport.differences),
    },
    alarms: alarms && {
      ...alarms,
      alarms: alarms.alarms.filter(
        ({ rule, subject }) => !isServiceAlarm(rule) || isAsked(subject),
      ),
    },
    causes: causes && { ...causes, services: new Map(verdicts.filter(([name]) => isAsked(name))) },
    reported: reported && {
      ...reported,
      instances: ofKeys(reported.instances),
      closedPorts: ofKeys(reported.closedPorts),
      setupWarnings: ofKeys(reported.setupWarnings),
      unknownNames: ofKeys(reported.unknownNames),
    },
    regions: facts.regions?.map((region) => ({
      ...region,
      exported: ofKeys(region.exported),
      failingOver: ofKeys(region.failingOver),
      blockedFailovers: ofKeys(region.blockedFailovers),
    })),
    maintenance: facts.maintenance?.filter(({ target }) =>
      ["", namespace].includes(target?.namespace ?? ""),
    ),
  };
}

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryFile } from "../docs/text-fences.ts";
import type { Prometheus } from "../third-party/prometheus.ts";

export interface GrafanaPanel {
  readonly type: string;
  readonly title: string;
  readonly description: string;
  readonly datasource: { readonly uid: string };
  readonly gridPos: {
    readonly x: number;
    readonly y: number;
    readonly w: number;
    readonly h: number;
  };
  readonly fieldConfig: {
    readonly defaults: {
      readonly unit: string;
      readonly noValue?: string;
      readonly thresholds?: {
        readonly steps: readonly { readonly color: string; readonly value: number | null }[];
      };
    };
  };
  readonly targets: readonly {
    readonly expr: string;
    readonly instant?: boolean;
    readonly datasource: { readonly uid: string };
  }[];
}

export interface GrafanaVariable {
  readonly name: string;
  readonly label: string;
  readonly type: string;
  readonly query: string | { readonly query: string };
  readonly datasource?: { readonly uid: string };
  readonly refresh?: number;
  readonly multi?: boolean;
  readonly allValue?: string;
}

export interface GrafanaDashboard {
  readonly id: null;
  readonly uid: string;
  readonly title: string;
  readonly editable: boolean;
  readonly schemaVersion: number;
  readonly templating: { readonly list: readonly GrafanaVariable[] };
  readonly panels: readonly GrafanaPanel[];
}

/** Reads the Grafana dashboards in a folder. */
export function dashboardsIn(folder = repositoryFile("packaging/grafana")): GrafanaDashboard[] {
  const files = readdirSync(folder).filter((name) => name.endsWith(".json"));
  return files.map((name) => JSON.parse(readFileSync(join(folder, name), "utf8")));
}

/** Substitutes Grafana's variables in a query: the service is `default/orders`, and other filters match everything. */
export function substituteGrafanaVariables(expression: string, interval = "6s"): string {
  return expression
    .replaceAll(/\$(?:job|instance)\b/g, ".+")
    .replaceAll("$agent", ".*")
    .replaceAll("$service", "default/orders")
    .replaceAll("$__rate_interval", interval);
}

/** Returns the titles of the panels whose queries return no value. */
export async function findEmptyPanels(prometheus: Prometheus): Promise<string[]> {
  const empty: string[] = [];
  for (const { title, targets } of dashboardsIn().flatMap(({ panels }) => panels)) {
    const answers = await Promise.all(
      targets.map(({ expr }) => prometheus.query(substituteGrafanaVariables(expr))),
    );
    if (answers.flat().length === 0) empty.push(title);
  }
  return empty;
}

import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { repositoryFile } from "../docs/text-fences.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { dashboardsIn, type GrafanaVariable } from "./grafana-dashboards.ts";

/** packaging/grafana follows the rules of Grafana's dashboard-linter. Source: its docs/rules, June 2026. */

const DATASOURCE = "$datasource";

/** The Grafana units that the dashboards use. */
const UNITS = ["short", "s", "bytes", "reqps", "ops", "percentunit", "bool_yes_no"];

const METRIC = /\b(?:weir|nodejs|process)_\w+/g;

test("the committed Grafana dashboards match the output of scripts/grafana-dashboards.mjs", () => {
  const folder = scratchFolder();
  execFileSync(process.execPath, [repositoryFile("scripts/grafana-dashboards.mjs"), folder]);
  expect(dashboardsIn()).toEqual(dashboardsIn(folder));
});

test.each([
  ["Failed", 0, "green"],
  ["Failed", 1, "red"],
  ["Refused", 0.11, "red"],
  ["Healthy instances", 0, "red"],
  ["Healthy instances", 80, "green"],
  ["Requests", 5_000, "text"],
  ["NATS", 0, "red"],
  ["Leaders", 1, "green"],
  ["Leaders", 2, "red"],
  ["CA ends in", 30 * 86_400, "red"],
])("the stat panel %s shows the value %d in the colour %s", (name, figure, colour) => {
  const panel = dashboardsIn()
    .flatMap(({ panels }) => panels)
    .find(({ type, title }) => type === "stat" && title === name);
  const steps = panel?.fieldConfig.defaults.thresholds?.steps ?? [];
  expect(steps.findLast(({ value }) => figure >= (value ?? figure))?.color).toBe(colour);
});

describe.each(dashboardsIn())(
  "the Grafana dashboard $title",
  ({ id, uid, editable, templating, panels }) => {
    const variable = (name: string): GrafanaVariable | undefined =>
      templating.list.find((one) => one.name === name);

    test("the Grafana dashboard can be imported, and is not editable", () => {
      expect({ id, editable }).toEqual({ id: null, editable: false });
      expect(uid).toMatch(/^[a-z-]{8,40}$/);
    });

    test("the Grafana dashboard lets the user choose the data source, the jobs and the instances", () => {
      const sources = templating.list.filter(({ type }) => type === "datasource");
      expect(sources).toMatchObject([
        { name: "datasource", label: "Data source", query: "prometheus" },
      ]);
      const choice = { type: "query", multi: true, allValue: ".+" };
      expect(variable("job")).toMatchObject({ ...choice, label: "Job" });
      expect(variable("instance")).toMatchObject({ ...choice, label: "Instance" });
      for (const { type, refresh, datasource } of templating.list) {
        if (type !== "query") continue;
        expect(refresh).toBe(2);
        expect(datasource?.uid).toBe(DATASOURCE);
      }
    });

    test.each(panels)(
      "the panel $title has a title, a description, a unit and a data source",
      (panel) => {
        expect(panel.title).not.toBe("");
        expect(panel.description).not.toBe("");
        expect(UNITS).toContain(panel.fieldConfig.defaults.unit);
        expect(panel.targets).not.toEqual([]);
        for (const { datasource } of [panel, ...panel.targets]) {
          expect(datasource.uid).toBe(DATASOURCE);
        }
      },
    );

    test.each(panels.flatMap(({ title, targets }) => targets.map(({ expr }) => ({ title, expr }))))(
      "the query $expr of the panel $title uses the dashboard's filters, and rate() for counters",
      ({ expr }) => {
        const metrics = expr.match(METRIC) ?? [];
        const filtered = expr.match(
          /\b(?:weir_agent_\w+\{agent=~"\$agent"|(?!weir_agent_)\w+\{job=~"\$job", instance=~"\$instance")/g,
        );
        expect(metrics).not.toEqual([]);
        expect(filtered).toHaveLength(metrics.length);
        const counters = metrics.filter((name) => /_(?:total|bucket|sum)$/.test(name));
        const rates = expr.match(/rate\(\w+\{[^}]*\}\[\$__rate_interval\]\)/g) ?? [];
        expect(rates).toHaveLength(counters.length);
      },
    );

    test("every stat panel has its own threshold colours, and uses an instant query", () => {
      for (const { title, fieldConfig, targets } of panels.filter(({ type }) => type === "stat")) {
        expect(fieldConfig.defaults.thresholds?.steps[0]?.value, title).toBeNull();
        expect(targets, title).toMatchObject([{ instant: true }]);
      }
    });

    test("the Grafana dashboard's panels do not overlap", () => {
      const cells = panels.flatMap(({ gridPos: { x, y, w, h } }) =>
        Array.from({ length: w * h }, (_, i) => `${x + (i % w)} ${y + Math.floor(i / w)}`),
      );
      expect(new Set(cells).size).toBe(cells.length);
    });
  },
);

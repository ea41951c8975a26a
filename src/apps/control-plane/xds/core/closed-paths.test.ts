import { expect, test } from "vitest";
import { withoutGuards } from "../../../../routing/core/guarded-route.ts";
import type { TextSpec } from "../../../../routing/core/route-spec.ts";
import { compileRules } from "../../../../routing/core/service-rules.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import { withClosedSpellings } from "./closed-paths.ts";

const PARSERS = { regExp: (source: string) => new RegExp(source), durationMs: Number };

test.each<[TextSpec, string[]]>([
  [{ prefix: "/" }, [""]],
  [{ prefix: "/%61" }, ["/%61", "/a"]],
  [{ prefix: "/$a" }, ["/$a", "/%24a"]],
  [{ exact: "/" }, ["/"]],
  [{ exact: "/a" }, ["/a", "/a/"]],
  [{ exact: "/a/" }, ["/a/", "/a"]],
  [{ regex: "/a\\d" }, ["(?:/(?:a|[A])\\d)/?"]],
  [{ regex: "/\\p{Ll}" }, ["/\\p{Ll}"]],
])("for Envoy, the guarded path %j closes %j", (path, spellings) => {
  const spec = withoutGuards({ rules: [{ matches: [{ path }], networks: { allow: [] } }, {}] });
  const { index } = compileRules(serviceKey("default", "app"), spec, undefined, PARSERS);
  const [, ...paths] = withClosedSpellings(index.matches).map((match) => match.path);
  expect(paths).toEqual([...spellings, ""]);
});

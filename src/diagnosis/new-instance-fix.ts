import type { MeshFacts } from "./facts.ts";
import { weirCommand } from "./rule.ts";
import { cliServiceName } from "./service-name.ts";

/** Whether each service is strict. The map is kept, because a rule can ask about every service of a large mesh. */
const strictServices = new WeakMap<MeshFacts, ReadonlyMap<string, boolean>>();

function isStrict(facts: MeshFacts, name: string): boolean {
  const modes = strictServices.getOrInsertComputed(
    facts,
    () =>
      new Map(
        facts.callers?.map((one) => [
          cliServiceName({ namespace: one.namespace, name: one.service }),
          one.isStrict,
        ]),
      ),
  );
  return modes.get(name) ?? facts.meshMode === "strict";
}

/**
 * Advises how to add an instance. In strict mode, callers would skip the plaintext instance of `weir register`.
 * @param flags further flags that both `weir register` and `weir agent` accept, with a leading space
 */
export function newInstanceFix(
  facts: MeshFacts,
  name: string,
  flags = "",
  address = "HOST:PORT",
): string {
  if (!isStrict(facts, name)) return weirCommand(facts, `register ${name} ${address}${flags}`);
  return `${weirCommand(facts, `token create --service ${name}`)}    # then start an instance with WEIR_JOIN=TOKEN weir agent${flags}`;
}

/** Parsers for systemd unit settings. Source: "Environment" in systemd.exec(5). */

/** The state directory of `weir-server.service`. */
export const SERVER_UNIT_STATE_DIR = "/var/lib/weir-server";

const ASSIGNMENT =
  /^[ \t]*([A-Za-z_]\w*)[ \t]*=[ \t]*(?:'([^']*)'|"((?:\\[\s\S]|[^"\\])*)"|((?:\\[\s\S]|[^\n\\])*))/gm;

/** The variables of an `EnvironmentFile`. Unlike in a shell, a `#` after a value belongs to the value. */
export function parseEnvironmentFile(text: string): Record<string, string> {
  return Object.fromEntries(
    Array.from(text.matchAll(ASSIGNMENT), ([, name = "", single, double, bare = ""]) => [
      name,
      single ??
        double?.replace(/\\(?:\n|(["\\`$]))/g, "$1") ??
        bare.trimEnd().replace(/\\(?:\n|(.))/g, "$1"),
    ]),
  );
}

/** The variables of the property `Environment`, as `systemctl show` prints it. */
export function parseEnvironmentProperty(text: string): Record<string, string> {
  const words = text.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
  return parseEnvironmentFile(words.map((word) => word.replace(/^"(\w+)=/, '$1="')).join("\n"));
}
